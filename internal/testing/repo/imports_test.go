package repo

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// layers maps each folder of internal/ to the other folders that its packages may import.
// Tests may import any package.
var layers = map[string]string{
	"sys":     "",
	"model":   "sys",
	"core":    "model",
	"host":    "sys model",
	"api":     "sys model",
	"admin":   "sys model core host api",
	"cmand":   "sys model core host api admin",
	"web":     "sys model core host api admin",
	"testing": "sys model core host api admin cmand web",
}

// layerOf returns the folder of internal/ that holds a package, or "" for any other package.
func layerOf(pkg string) string {
	path, ok := strings.CutPrefix(pkg, "fangnetz/internal/")
	if !ok {
		return ""
	}
	layer, _, _ := strings.Cut(path, "/")
	return layer
}

// impure lists the standard packages that give access to I/O, randomness or concurrency.
var impure = []string{"os", "os/exec", "net", "syscall", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "context", "sync"}

// forbiddenImport returns why pkg must not import imp, or "".
func forbiddenImport(pkg, imp string) string {
	from, to := layerOf(pkg), layerOf(imp)
	crossesLayers := from != "" && to != "" && from != to
	switch {
	case to == "testing" && from != "testing":
		return "the product must not contain test support"
	case crossesLayers && !slices.Contains(strings.Fields(layers[from]), to):
		return from + " may import only: " + layers[from]
	case from == "core" && slices.Contains(impure, imp):
		return "the core must be deterministic"
	case pkg == "fangnetz/internal/host/hypervisor" && imp == "fangnetz/internal/host/lvm":
		return "the hypervisor reaches storage through the drivers of package storage"
	}
	return ""
}

func TestImports(t *testing.T) {
	for _, line := range list(t, `{{.ImportPath}} {{join .Imports " "}}`) {
		fields := strings.Fields(line)
		pkg := fields[0]
		if _, known := layers[layerOf(pkg)]; !known && !strings.HasPrefix(pkg, "fangnetz/cmd/") {
			t.Errorf("%s belongs to no layer", pkg)
		}
		for _, imp := range fields[1:] {
			if why := forbiddenImport(pkg, imp); why != "" {
				t.Errorf("%s imports %s: %s", pkg, imp, why)
			}
		}
	}
}

// TestCoreReadsNoClock looks for the uses of package time that are not deterministic.
func TestCoreReadsNoClock(t *testing.T) {
	grep := exec.Command("grep", "-rnE", `time\.(Now|Since|Until|After|AfterFunc|Sleep|NewTimer|NewTicker|Tick)\b|^\s*(go func|go \w+[.(]|select \{)`,
		"--include=*.go", "--exclude=*_test.go", "internal/core")
	if out, _ := grep.CombinedOutput(); grep.ProcessState.ExitCode() != 1 {
		t.Errorf("the core reads the clock or uses goroutines:\n%s", out)
	}
}

// TestClientsAreStatic wants the commands free of cgo, so that they run anywhere.
func TestClientsAreStatic(t *testing.T) {
	for _, line := range list(t, `{{.ImportPath}} {{join .Deps " "}}`) {
		fields := strings.Fields(line)
		if cmd, ok := strings.CutPrefix(fields[0], "fangnetz/cmd/"); ok && cmd != "cmand" && cmd != "luci" && slices.Contains(fields, "runtime/cgo") {
			t.Errorf("%s needs cgo", cmd)
		}
	}
}

func list(t *testing.T, format string) []string {
	t.Helper()
	cmd := exec.Command("go", "list", "-f", format, "./...")
	if strings.Contains(format, "Deps") {
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
		cmd.Args = []string{"go", "list", "-f", format, "./cmd/clustat", "./cmd/clusvcadm", "./cmd/ccs", "./cmd/ccs_tool", "./cmd/cman_tool", "./cmd/cmannotifyd", "./cmd/fence_ack_manual", "./cmd/fence_tool", "./cmd/rg_test"}
	}
	cmd.Stderr = t.Output() // not part of the list: "go: downloading"
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}
