// Package support builds the support archive of `cmand report`. Each node collects a fixed list of files and
// command outputs, and removes secrets before the data leaves the node.
package support

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/sys/proc"
)

const (
	maxFileSize    = 4 << 20 // only the end of a longer log is kept
	commandTimeout = 30 * time.Second
	doctorTimeout  = 4 * time.Minute
)

// Files maps the file names of one node to their contents.
type Files map[string]string

// Host locates the data of the local node.
type Host struct {
	Config, StateDir, LogDir string
	Doctor                   []string // the command line of cmand doctor for this node
}

// commands maps file names to the commands whose output they hold. VM definitions, QEMU logs
// and process lists are left out because they can contain passwords.
var commands = map[string][]string{
	"status.txt":  {"clustat", "cman_tool status", "cman_tool nodes -a", "cman_tool services", "corosync-cfgtool -s"},
	"status.json": {"clustat --json"},
	"history.txt": {"clustat --history", "fence_tool dump"},
	"versions.txt": {"cmand --version", "uname -a", "cat /etc/os-release", "corosync -v", "virsh version --daemon",
		"fence_ipmilan --version", "ssh -V"},
	"host.txt":         {"date -R", "uptime", "free -m", "ip address", "ip route", "virsh list --all"},
	"storage.txt":      {"lsblk", "dlm_tool ls", "lvmlockctl --info"},
	"logs/journal.log": {"journalctl --no-pager -o short-iso-precise -n 20000 -u cmand -u luci -u libvirtd -u virt*d.service"},
	"logs/kernel.log":  {"journalctl --no-pager -o short-iso-precise -n 5000 -p notice _TRANSPORT=kernel"},
}

// Collect gathers the node's files. A command that fails or hangs is noted in its file.
func (h Host) Collect(ctx context.Context) Files {
	config, secrets := h.readConfigs()
	files := Files{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	add := func(name string, read func() string) {
		wg.Go(func() {
			text := redact(read(), secrets)
			mu.Lock()
			defer mu.Unlock()
			files[name] = text
		})
	}
	add("cluster.conf", func() string { return config })
	add("doctor.txt", func() string { return output(ctx, doctorTimeout, h.Doctor) })
	add("history.jsonl", func() string { return readTail(filepath.Join(h.StateDir, "history")) })
	for name, lines := range commands {
		add(name, func() string { return transcript(ctx, lines) })
	}
	entries, _ := os.ReadDir(h.LogDir) // the directory does not exist until cmand has been started
	for _, e := range entries {
		recentLog := strings.HasSuffix(strings.TrimSuffix(e.Name(), ".1"), ".log")
		if recentLog && e.Type().IsRegular() {
			add("logs/cluster/"+e.Name(), func() string { return readTail(filepath.Join(h.LogDir, e.Name())) })
		}
	}
	wg.Wait()
	return files
}

// transcript runs commands in turn. If there are several, each output gets a heading.
func transcript(ctx context.Context, lines []string) string {
	var parts []string
	for _, line := range lines {
		if len(lines) > 1 {
			parts = append(parts, "# "+line)
		}
		parts = append(parts, output(ctx, commandTimeout, strings.Fields(line)))
	}
	return strings.Join(parts, "\n")
}

func output(ctx context.Context, timeout time.Duration, argv []string) string {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
	defer cancel()
	out := proc.Tail(maxFileSize)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	if err := proc.Run(ctx, cmd); err != nil {
		fmt.Fprintf(out, "[%v]\n", err)
	}
	return wholeLines(out.String(), out.Truncated())
}

func readTail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Sprintf("[%v]\n", err)
	}
	defer f.Close()
	// Seek fails if the file is shorter than maxFileSize; the file is then read from its start.
	skipped, _ := f.Seek(-maxFileSize, io.SeekEnd)
	data, err := io.ReadAll(f)
	if err != nil {
		return fmt.Sprintf("[%v]\n", err)
	}
	return wholeLines(string(data), skipped > 0)
}

// wholeLines drops the partial first line of truncated text. That line could begin with the end of a password,
// which redact would not recognize.
func wholeLines(text string, truncated bool) string {
	if !truncated {
		return text
	}
	_, rest, _ := strings.Cut(text, "\n")
	return "[earlier lines omitted]\n" + rest
}
