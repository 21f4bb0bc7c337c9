package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

func TestAnotherDocumentIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{
		`<domain type="kvm"><name>web</name></domain>`,
		`<domain type="kvm"><metadata><cluster name="a" config_version="1"><clusternodes/></cluster></metadata></domain>`,
	} {
		for _, action := range []string{"--addvm web", "--incversion", "--setversion 3", "--sync", "--getconf", "--getversion", "--lsnodes", "--createcluster a"} {
			if err := os.WriteFile("web.xml", []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			if status := run(strings.Fields("ccs -f web.xml "+action), &out, &out); status != 1 || content("web.xml") != text {
				t.Errorf("%s: exit status %d, %q; want 1. The file has %q", action, status, &out, content("web.xml"))
			}
		}
	}
}

func TestUnreadableFileIsNotMissing(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.MkdirAll(dir+"/closed/inner", 0o755), os.Symlink("closed/cluster.conf", dir+"/link"),
		os.Symlink("loop", dir+"/loop"), os.WriteFile(dir+"/private", nil, 0), os.Chmod(dir+"/closed", 0)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Chmod(dir+"/closed", 0o755) })
	t.Chdir(dir)
	for file, missing := range map[string]bool{"closed/cluster.conf": false, "closed/inner/cluster.conf": false, "link": false, "loop": false, "private": false,
		"cluster.conf": true, "none/cluster.conf": true} {
		h := here(file)
		h.shell = func(ctx context.Context, script, _ string) (string, error) {
			cmd := exec.CommandContext(ctx, "sh", "-c", script)
			if os.Geteuid() == 0 {
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			}
			out, err := cmd.Output()
			return string(out), err
		}
		if _, err := h.read(t.Context()); err == nil || errors.Is(err, fs.ErrNotExist) != missing {
			t.Errorf("read(%s): %v; want an error, and missing = %v", file, err, missing)
		}
	}
}
