package storage_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

const (
	fstab   = "/dev/vg/gfs /mnt/gfs gfs2 noauto 0 0\n"
	mounted = "30 1 253:0 / /mnt/gfs rw - gfs2 /dev/vg/gfs rw\n"
)

// fakeHost imitates the storage programs on files below root. The lab tests run the real ones.
type fakeHost struct {
	t    *testing.T
	root string

	mu      sync.Mutex
	faults  map[string]string // by program: "missing", "hang", "open" or an error message
	daemons map[string]int
	changes []string
}

func (h *fakeHost) write(name, text string) {
	path := filepath.Join(h.root, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		h.t.Error(err)
	}
}

func (h *fakeHost) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(h.root, name))
	return string(text)
}

func (h *fakeHost) leaveLockspace(name string) { os.Remove(h.root + "/sys/kernel/dlm/" + name) }

func (h *fakeHost) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *fakeHost) setFault(program, fault string) { h.locked(func() { h.faults[program] = fault }) }

func (h *fakeHost) fault(program string) (fault string) {
	h.locked(func() { fault = h.faults[program] })
	return fault
}

// expect checks the changes since the last call.
func (h *fakeHost) expect(want ...string) {
	h.t.Helper()
	var got []string
	h.locked(func() { got, h.changes = h.changes, nil })
	if !slices.Equal(got, want) {
		h.t.Errorf("changes: %q, want %q", got, want)
	}
}

func (h *fakeHost) Installed(program string) bool { return h.fault(program) != "missing" }

func (h *fakeHost) PID(name string) (pid int) {
	h.locked(func() { pid = h.daemons[name] })
	return pid
}

func (h *fakeHost) Start(_ context.Context, argv []string, _ func() bool) error {
	h.locked(func() { h.daemons[argv[0]], h.changes = 1, append(h.changes, "start "+argv[0]) })
	return nil
}

func (h *fakeHost) Stop(_ context.Context, name string) error {
	h.locked(func() { h.daemons[name], h.changes = 0, append(h.changes, "stop "+name) })
	return nil
}

func (h *fakeHost) Run(ctx context.Context, argv ...string) (string, error) {
	switch fault := h.fault(argv[0]); {
	case fault == "open":
		return "  vg,gfs,1,1\n", nil
	case argv[0] == "lvs":
		return "  vg,gfs,1,0\n  vg,vm,0,-1\n", nil
	case fault == "hang":
		<-ctx.Done()
		return "", ctx.Err()
	case fault != "":
		return "", errors.New(fault)
	}
	line := strings.Join(argv, " ")
	switch {
	case strings.Contains(line, " lvs "):
		return "dlm:vg:gfs:a:b:-wi\ndlm:vg:vm:a:c:-wi\n", nil
	case strings.Contains(line, "-asy"):
		line = "lvchange " + line[strings.Index(line, "-asy"):]
	case line == "vgchange --lock-start":
		h.write("/sys/kernel/dlm/lvm_vg", "")
	case strings.HasPrefix(line, "vgchange --lock-start"):
		h.write("/sys/kernel/dlm/lvm_"+argv[len(argv)-1], "")
	case argv[0] == "lvmlockctl":
		h.leaveLockspace("lvm_vg")
	case argv[0] == "mount":
		h.write("/proc/self/mountinfo", mounted)
	case argv[0] == "umount":
		h.write("/proc/self/mountinfo", "")
	}
	h.locked(func() { h.changes = append(h.changes, line) })
	return "", nil
}

// boot gives the host one shared volume group with a GFS2 file system, neither of them started.
func (h *fakeHost) boot() {
	h.root, h.faults, h.daemons, h.changes = h.t.TempDir(), map[string]string{}, map[string]int{}, nil
	for name, text := range map[string]string{"/etc/fstab": fstab, storage.LVMConf: "global { use_lvmlockd = 1 }",
		"/lib/modules/modules.dep": "kernel/fs/dlm/dlm.ko:\n", "/sys/kernel/config/dlm": ""} {
		h.write(name, text)
	}
}

// fixture is three real daemons with supervisors, in simulated time.
type fixture struct {
	*daemontest.Cluster
	t     *testing.T
	hosts map[cluster.NodeID]*fakeHost
}

func run(t *testing.T, elements string, test func(f fixture)) {
	text := `<cluster name="c" config_version="1"><clusternodes>`
	for id := 1; id <= 3; id++ {
		text += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"/>`, id)
	}
	if !strings.Contains(elements, "<rm>") {
		elements += `<rm><vm name="a"/></rm>`
	}
	text += `</clusternodes>` + elements + `</cluster>`
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	synctest.Test(t, func(t *testing.T) {
		f := fixture{daemontest.New(t, 2), t, map[cluster.NodeID]*fakeHost{1: {t: t}, 2: {t: t}, 3: {t: t}}}
		defer f.Close()
		for id, h := range f.hosts {
			h.boot()
			f.Write(text, id)
			f.World.Define("a", id)
		}
		f.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			h := f.hosts[id]
			supervisor, report := storage.New(storage.Options{Host: storage.Host{Root: h.root, System: h}, RunDir: h.root,
				FenceCommand: []string{"/it's/cmand", "fence"}, OnChange: func(storage.Service, bool) {}, Log: slog.New(slog.DiscardHandler)}, c)
			o.Storage, o.Self.Storage = supervisor, &report
		}
		test(f)
	})
}

func (f fixture) settle() { f.Pass(12 * time.Second) }

// up starts all nodes and forgets the changes that this makes.
func (f fixture) up() {
	f.Start(1, 2, 3)
	f.settle()
	for _, h := range f.hosts {
		h.locked(func() { h.changes = nil })
	}
}

func (f fixture) expectState(id cluster.NodeID, state cluster.StorageState, reason string) {
	f.t.Helper()
	st, err := f.Node(id).Status(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	m := st.Members[id-1]
	if s := m.Storage; s == nil || s.State != state || !strings.Contains(s.Reason, reason) || s.Blocks() != (m.Problem != "") {
		f.t.Errorf("node %d has storage %+v and problem %q, want %s: %s", id, s, m.Problem, state, reason)
	}
}

func (f fixture) expectVM(on ...cluster.NodeID) {
	f.t.Helper()
	if got, _ := f.World.Running("a"); !slices.Equal(got, on) {
		f.t.Errorf("the VM runs on %v, want %v", got, on)
	}
}

// control sends a request to node 1 and expects an error that contains wantErr, or none.
func (f fixture) control(service, action, wantErr string) {
	f.t.Helper()
	err := f.Node(1).ControlStorage(f.t.Context(), wire.StorageRequest{Service: service, Action: action})
	if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		f.t.Errorf("service %s %s: %v, want %q", service, action, err, wantErr)
	}
	f.settle()
}
