package storage

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// lateServer fails each command twice.
type lateServer struct {
	System
	mu    sync.Mutex
	calls map[string]int
}

func (s *lateServer) Run(_ context.Context, argv ...string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	line := strings.Join(argv, " ")
	if s.calls[line]++; s.calls[line] <= 2 {
		return "", errors.New("no route to host")
	}
	return "", nil
}

func TestAttachLate(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"etc/fstab":           "nas:/a /late nfs hard\nnas:/b /present nfs4 hard\nnas:/c /manual nfs noauto\nnas:/d /own nfs bg\n/dev/sdb /local ext4 _netdev\n",
		"proc/self/mountinfo": "2 1 0:2 / /present rw - nfs4 nas:/b rw\n",

		"etc/iscsi/nodes/iqn.late/portal/default":     "node.startup = automatic\n",
		"etc/iscsi/nodes/iqn.manual/portal/default":   "node.startup = manual\n",
		"var/lib/iscsi/nodes/iqn.present/portal":      "node.startup = automatic\n",
		"sys/class/iscsi_session/session1/targetname": "iqn.present\n",
	} {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		server := &lateServer{calls: map[string]int{}}
		want := map[string]int{"mount --target /late": 3, "mount --target /own -o fg": 3, "iscsiadm -m node -T iqn.late --loginall=automatic": 3}
		for _, start := range []string{"the first cmand", "a cmand that starts after an umount"} {
			AttachLate(t.Context(), func() Host { return Host{root, server} }, root+"/marks", slog.New(slog.DiscardHandler))
			if !maps.Equal(server.calls, want) {
				t.Errorf("after %s, the commands are %v; want %v", start, server.calls, want)
			}
		}
	})
}

func TestAttachLateAfterSystemdHasGivenUp(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	write("etc/fstab", "nas:/a /witness nfs noauto,x-systemd.automount\n")
	write("proc/self/mountinfo", "2 1 0:2 / /witness rw - autofs systemd-1 rw\n")
	synctest.Test(t, func(t *testing.T) {
		server := &lateServer{calls: map[string]int{}}
		go AttachLate(t.Context(), func() Host { return Host{root, server} }, root+"/marks", slog.New(slog.DiscardHandler))
		wantMounts := func(want int) {
			time.Sleep(time.Minute + time.Second)
			server.mu.Lock()
			defer server.mu.Unlock()
			if got := server.calls["mount --target /witness"]; got != want {
				t.Errorf("%d mounts; want %d", got, want)
			}
		}
		wantMounts(0)
		write("proc/self/mountinfo", "1 0 0:1 / / rw - ext4 /dev/sda rw\n")
		wantMounts(3)
	})
}
