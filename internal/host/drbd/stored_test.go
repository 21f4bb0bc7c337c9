package drbd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/testing/stored"
)

func TestMarksOfReleases(t *testing.T) {
	read := func(t *testing.T, dir, resource string) *Mark {
		name, err := filepath.Rel(MarkDir, filepath.Join(dir, "mirrors", resource)) // MarkDir is a constant
		if err != nil {
			t.Fatal(err)
		}
		return ReadMark(name)
	}
	stored.EachWith(t, "mirrors/web", func(t *testing.T, dir string) {
		stored.Keeps(t, stored.Read(t, dir, "mirrors/web"), read(t, dir, "web"))
	})
	// The release wrote this mark while /run was full.
	stored.EachWith(t, "mirrors/db", func(t *testing.T, dir string) {
		if m := read(t, dir, "db"); m == nil || !m.Unsettled || m.Promoted {
			t.Errorf("the empty mark is %+v; want a managed resource that is unsettled and not promoted", m)
		}
	})
}

// An upgrade does not rewrite the file of ccs --addmirror. It must still count as generated, and as complete.
func TestResourceFilesOfReleases(t *testing.T) {
	const file = "drbd.d/web.res"
	stored.EachWith(t, file, func(t *testing.T, dir string) {
		text := stored.Read(t, dir, file)
		if !bytes.HasPrefix(text, []byte(Header)) || !bytes.Contains(text, []byte("fence-peer "+Handler+";")) {
			t.Errorf("%s lacks the header %q or the handler %s", file, Header, Handler)
		}
		t.Run("drbdadm", func(t *testing.T) {
			useResourceFile(t, filepath.Join(dir, file))
			all, err := ReadConfig(t.Context())
			if err != nil || len(all) != 1 {
				t.Fatalf("ReadConfig = %+v, %v; want one resource", all, err)
			}
			r := all[0]
			if r.Name != "web" || !r.Generated || len(r.Missing) > 0 || r.TwoPrimaries {
				t.Errorf("the resource is %+v; want web, generated and complete, with one Primary", r)
			}
			var got []string
			for _, h := range append(r.Peers, r.Self) { // this host may have one of the names
				for _, v := range h.Volumes {
					got = append(got, fmt.Sprintf("%s:%d %s %s", h.Name, h.Address.Port, v.Path(), v.Disk))
				}
			}
			slices.Sort(got)
			if want := []string{"node1:7788 /dev/drbd0 /dev/vms/web", "node2:7788 /dev/drbd0 /dev/vms/web"}; !slices.Equal(got, want) {
				t.Errorf("the volumes are %q; want %q", got, want)
			}
		})
	})
}

// useResourceFile makes the installed drbdadm read only that file.
func useResourceFile(t *testing.T, file string) {
	// The file has the syntax of DRBD 8.4. Without that kernel module, drbdadm itself expects the syntax of DRBD 9.
	const drbdadm = "/lib/drbd/drbdadm-84"
	prereq.Programs(t, drbdadm)
	dir := t.TempDir()
	config := fmt.Sprintf("global { usage-count no; }\ninclude %q;\n", file)
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' -c '%s/drbd.conf' \"$@\"\n", drbdadm, dir)
	if err := errors.Join(os.WriteFile(dir+"/drbd.conf", []byte(config), 0o644), os.WriteFile(dir+"/drbdadm", []byte(script), 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}
