package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// The remaining guests need all that cmand's VMs need.
func TestGuestsStopBeforeTheirStorage(t *testing.T) {
	after := func(unit string) []string {
		text, err := os.ReadFile("contrib/systemd/" + unit)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(`(?m)^After=.*`).FindAllString(string(text), -1)
	}
	if got, want := after("cmand-guests.service"), after("cmand.service"); !slices.Equal(got, want) {
		t.Errorf("cmand-guests.service has %q; want %q", got, want)
	}
}

// The cluster manages "web server" and "nested". Only "gfs" has a disk on GFS2, and "deaf" ignores its power button.
var guestFakes = map[string]string{
	"ccs":       `[ -z "$BROKEN" ] && printf 'service: name=local\n  vm: name=nested\nvirtual machines:\n  vm: domain=d, name=web server, path=/x\n'`,
	"systemctl": `case $* in is-system-running) echo $STATE ;; *) [ -n "$LIBVIRT_GUESTS" ] ;; esac`,
	"findmnt":   `case $* in *gfs.img) echo gfs2 ;; *) echo ext4 ;; esac`,
	"sleep":     `set -- $ROOT/run/libvirt/qemu/*; [ $# = 1 ] || exec /bin/sleep 0.05`,
	"virsh": `for uuid; do :; done
name=$(echo "$uuid" | sed -n 's/-/ /g; s/^id //p') # a name could be the ID of another guest
case $* in
*domblklist*) echo " vda /images/$name.img" ;;
*shutdown*) [ "$name" = deaf ] || rm -f "$ROOT/run/libvirt/qemu/$name.xml" ;;
*destroy*) rm "$ROOT/run/libvirt/qemu/$name.xml" ;;
esac`,
}

func TestGuestsScript(t *testing.T) {
	prereq.Programs(t, "xmllint")
	script, err := os.ReadFile("contrib/etc/guests")
	if err != nil {
		t.Fatal(err)
	}
	const all, list = "deaf,gfs,local,nested,web server", "default id-local id-web-server id-nested id-gfs\n"
	for _, c := range []struct{ verb, environment, running, list string }{
		{"stop", "STATE=running", all, list},
		{"stop", "STATE=stopping", "", list},
		{"stop", "STATE=stopping LIBVIRT_GUESTS=1", "deaf,gfs,local", list},
		{"stop", "STATE=stopping LIBVIRT_GUESTS=1 BROKEN=1", "", list},
		{"storage", "STATE=stopping LIBVIRT_GUESTS=1", "deaf,local,nested,web server", list},
		{"forget", "STATE=starting", all, "default id-local id-gfs\n"},
	} {
		root := t.TempDir()
		files := map[string]string{"etc/cluster/cluster.conf": "", "var/lib/libvirt/libvirt-guests": list,
			"guests": regexp.MustCompile(`(?m)^(conf|list|definitions|status)=`).ReplaceAllString(string(script), "$0"+root)}
		for name, text := range guestFakes {
			files["bin/"+name] = "#!/bin/sh\n" + text + "\n"
		}
		for name := range strings.SplitSeq(all, ",") {
			domain := "<domain><uuid>id-" + strings.ReplaceAll(name, " ", "-") + "</uuid></domain>"
			files["etc/libvirt/qemu/"+name+".xml"], files["run/libvirt/qemu/"+name+".xml"] = domain, "<domstatus>"+domain+"</domstatus>"
		}
		for name, text := range files {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command("sh", root+"/guests", c.verb)
		cmd.Env = append(strings.Fields(c.environment), "ROOT="+root, "PATH="+root+"/bin:/usr/bin:/bin")
		out, err := cmd.CombinedOutput()
		var running []string
		left, _ := filepath.Glob(root + "/run/libvirt/qemu/*")
		for _, path := range left {
			running = append(running, strings.TrimSuffix(filepath.Base(path), ".xml"))
		}
		gotList, _ := os.ReadFile(root + "/var/lib/libvirt/libvirt-guests")
		if err != nil || strings.Join(running, ",") != c.running || string(gotList) != c.list {
			t.Errorf("%s guests %s = %v, leaves %q and the list %q; want %q and %q\n%s", c.environment, c.verb, err, running, gotList, c.running, c.list, out)
		}
		if forced := strings.Count(string(out), "forced power-off"); forced > 1 || (forced == 1) != (c.running == "") {
			t.Errorf("%s guests %s says:\n%s\nwant a forced power-off only of deaf", c.environment, c.verb, out)
		}
	}
}
