package repo

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// mayImport says which of our packages each of our packages may import; it is
// the package table of the design. Tests are free.
var mayImport = map[string]string{
	"internal/cluster":                "",
	"internal/timing":                 "",
	"internal/getopt":                 "",
	"internal/proc":                   "",
	"internal/wait":                   "",
	"internal/disk":                   "wait",
	"internal/conf":                   "timing cluster disk",
	"internal/rgmanager":              "timing cluster conf",
	"internal/fake":                   "cluster conf vmrecord",
	"internal/scenario":               "cluster conf fake getopt rgmanager",
	"internal/wire":                   "cluster wait",
	"internal/socket":                 "cluster wire wait",
	"internal/member":                 "timing cluster disk proc wait",
	"internal/arbiter":                "cluster conf proc wait",
	"internal/fence":                  "cluster conf disk proc",
	"internal/ssh":                    "proc wait",
	"internal/domxml":                 "cluster",
	"internal/mounts":                 "",
	"internal/health":                 "cluster conf proc readiness wait",
	"internal/drbd":                   "proc",
	"internal/lvm":                    "proc",
	"internal/hypervisor":             "drbd cluster conf ssh vmrecord disk readiness proc lvm domxml storage wait",
	"internal/resource":               "cluster conf disk proc lvm mounts wait",
	"internal/luci":                   "cluster conf disk doctor fence login metrics resource rgmanager scenario wire validate wait",
	"internal/metrics":                "cluster wire",
	"internal/vmrecord":               "cluster conf disk domxml",
	"internal/storage":                "drbd cluster conf disk proc lvm domxml mounts wait",
	"internal/dlm":                    "cluster proc",
	"internal/qdisk":                  "cluster conf",
	"internal/qdiskd":                 "cluster conf disk proc qdisk wait",
	"cmd/mkqdisk":                     "cluster getopt qdisk",
	"internal/login":                  "",
	"internal/watchdog":               "",
	"internal/readiness":              "cluster conf lvm domxml mounts storage proc",
	"internal/support":                "conf proc",
	"internal/doctor":                 "drbd cluster conf fence readiness proc storage resource dlm domxml mounts lvm wait",
	"internal/setup":                  "conf vmrecord",
	"internal/validate":               "cluster conf fence resource wire",
	"internal/replica":                "timing cluster conf rgmanager",
	"internal/daemon":                 "timing cluster conf replica rgmanager socket wire disk vmrecord readiness storage domxml health wait",
	"internal/testing/repo":           "",
	"internal/testing/sim":            "timing cluster conf daemon fake replica rgmanager scenario vmrecord",
	"internal/testing/daemontest":     "cluster conf daemon fake rgmanager wire disk",
	"internal/testing/wiretest":       "cluster socket wire",
	"internal/testing/lab":            "cluster qdisk",
	"internal/testing/prereq":         "",
	"internal/testing/suite":          "",
	"internal/testing/lab/demo":       "testing/lab",
	"internal/testing/lab/qemuhosts":  "testing/lab",
	"internal/testing/lab/transcript": "",
	"internal/testing/lab/vmtest":     "testing/lab testing/lab/transcript",
	"cmd/cmand":                       "node",
	"internal/node":                   "drbd arbiter qdiskd support timing cluster conf rgmanager scenario socket wire member fence hypervisor ssh watchdog doctor daemon replica disk resource validate vmrecord readiness proc storage health domxml wait",
	"cmd/clustat":                     "cluster wire getopt wait",
	"cmd/clusvcadm":                   "cluster wire getopt",
	"cmd/ccs":                         "cluster conf fence resource ssh wire getopt disk validate setup proc wait",
	"cmd/ccs_tool":                    "cluster conf fence wire getopt resource disk validate",
	"cmd/cmannotifyd":                 "cluster wire getopt proc wait",
	"cmd/cman_tool":                   "cluster conf wire getopt dlm wait",
	"cmd/fence_ack_manual":            "wire getopt",
	"cmd/fence_tool":                  "cluster wire getopt dlm wait",
	"cmd/lvmconf":                     "disk getopt storage",
	"cmd/luci":                        "luci metrics wire",
	"cmd/rg_test":                     "cluster conf getopt resource",
}

// pureAvoids is what the machine and its replica must not know: the outside world and its time.
var pureAvoids = []string{"os", "net", "log", "log/slog", "math/rand", "math/rand/v2", "context", "sync"}

func TestImports(t *testing.T) {
	for _, line := range list(t, `{{.ImportPath}} {{join .Imports " "}}`) {
		fields := strings.Fields(line)
		pkg := strings.TrimPrefix(fields[0], "fangnetz/")
		allowed, known := mayImport[pkg]
		if !known {
			t.Errorf("%s is not in the package table: another package needs a new noun", pkg)
		}
		for _, imp := range fields[1:] {
			if ours, ok := strings.CutPrefix(imp, "fangnetz/internal/"); ok && !slices.Contains(strings.Fields(allowed), ours) {
				t.Errorf("%s imports internal/%s", pkg, ours)
			}
			if strings.Contains(imp, "/internal/testing/") && !strings.HasPrefix(pkg, "internal/testing/") {
				t.Errorf("product package %s imports test support: %s", pkg, imp)
			}
			if (pkg == "internal/rgmanager" || pkg == "internal/replica") && slices.Contains(pureAvoids, imp) {
				t.Errorf("%s imports %s", pkg, imp)
			}
		}
	}
}

// TestMachineKnowsNoClock looks for calls that an import cannot show.
func TestMachineKnowsNoClock(t *testing.T) {
	out, err := exec.Command("grep", "-rnE", `time\.(Now|Since|After|Sleep|NewTimer|Tick)\b`,
		"--include=*.go", "--exclude=*_test.go", "internal/rgmanager", "internal/replica").CombinedOutput()
	if err == nil {
		t.Errorf("the machine reads the clock:\n%s", out)
	}
}

// slowStart is what takes longer to start than a command has to do.
var slowStart = []string{"net/http", "crypto/tls"}

// TestClientsAreStatic wants the commands free of cgo, so that they run anywhere, and
// free of what is slow to start.
func TestClientsAreStatic(t *testing.T) {
	for _, line := range list(t, `{{.ImportPath}} {{join .Deps " "}}`) {
		fields := strings.Fields(line)
		if cmd, ok := strings.CutPrefix(fields[0], "fangnetz/cmd/"); ok && cmd != "cmand" && cmd != "luci" && slices.Contains(fields, "runtime/cgo") {
			t.Errorf("%s needs cgo", cmd)
		}
		for _, dep := range fields[1:] {
			if slices.Contains(slowStart, dep) {
				t.Errorf("%s needs %s", fields[0], dep)
			}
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
