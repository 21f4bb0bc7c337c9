package resource

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// fakeOCF is an OCF agent that is up while the file up is there, and notes what it
// is given.
const fakeOCF = `#!/bin/sh
dir=$(dirname "$0")
echo "$1 ${0##*/} $OCF_RESKEY_listener" >>$dir/calls
env | sed -n 's/^OCF_RESKEY_//p' | grep -v CRM_meta | sort >$dir/given
case $1 in
start) >$dir/up ;;
stop) [ -e $dir/liar ] || rm -f $dir/up ;;
monitor) [ $OCF_CHECK_LEVEL = 0 ] || exit 6; [ -e $dir/up ] || exit 7 ;;
esac
`

// OCF agents get their own names for the attributes, and are not believed.
func TestHeartbeat(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /run; mount -t tmpfs none /var/log; mount -t tmpfs none /usr/local/sbin
		printf 'root:x:0:0::/:/bin/sh\nnamed:x:25:25::/:/bin/sh\n' >/run/passwd; mount --bind /run/passwd /etc/passwd
		cat >/usr/local/sbin/my_print_defaults <<-'END'
			#!/bin/sh
			[ "$1" = --defaults-file=/srv/my.cnf ] || exit 1
			printf -- '--datadir=/srv/data\n--socket=/srv/s\n--skip-name-resolve\n--log_error=err.log'
		END
		chmod 755 /usr/local/sbin/my_print_defaults`) {
		return
	}
	root := t.TempDir()
	dir := filepath.Join(root, "resource.d/heartbeat")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	agents := []string{"oralsnr"}
	for _, h := range heartbeats {
		agents = append(agents, h.agent)
	}
	for _, name := range agents {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(fakeOCF), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	run := func(action, typ string, attrs ...conf.Attr) error {
		return Program{OCFRoot: root}.Run(t.Context(), Call{Resource: typ + ":x", Type: typ, Action: action, Depth: 10, Attrs: attrs, Addresses: []string{"10.0.0.1", "10.0.0.2"}, Limit: time.Minute})
	}
	wants(t, "a configuration that cannot be read", run("start", "mysql", conf.Attr{Key: "config_file", Value: "/none"}), "cannot read /none")
	if got := account("no such user", "root"); got != "root" {
		t.Errorf("a server runs as %q; want root, who is there", got)
	}
	for _, c := range []struct {
		typ   string
		attrs []conf.Attr
		want  string
	}{
		{"postgres-8", []conf.Attr{{Key: "postmaster_user", Value: "postgres"}, {Key: "postmaster_options", Value: "-D /srv/pg -N 50"}}, "pgdata=/srv/pg|pgdba=postgres|start_opt=-N 50 -c listen_addresses=10.0.0.1,10.0.0.2"},
		{"nfsclient", []conf.Attr{{Key: "target", Value: "*"}, {Key: "path", Value: "/a"}, {Key: "fsid", Value: "7"}}, "clientspec=*|directory=/a|fsid=7|unlock_on_stop=0"},
		{"nfsclient", []conf.Attr{{Key: "target", Value: "fd00::/64"}, {Key: "path", Value: "/a"}, {Key: "fsid", Value: "7"}, {Key: "options", Value: "rw, fsid=0"}},
			"clientspec=[fd00::]/64|directory=/a|fsid=0|options=rw,fsid=0|unlock_on_stop=0"},
		{"mysql", []conf.Attr{{Key: "name", Value: "my db"}, {Key: "config_file", Value: "/srv/my.cnf"}, {Key: "mysqld_options", Value: "--datadir=/srv/other"}, {Key: "listen_address", Value: "10.0.0.1"}},
			"additional_parameters=--datadir=/srv/other --bind-address=10.0.0.1|config=/srv/my.cnf|datadir=/srv/other|log=/srv/other/err.log|pid=/run/cluster/mysql/mysql:my_db.pid|socket=/srv/s"},
		{"mysql", []conf.Attr{{Key: "name", Value: "db"}, {Key: "config_file", Value: "/srv/my.cnf"}, {Key: "mysqld_options", Value: "--log-error"}},
			"additional_parameters=--log-error|config=/srv/my.cnf|datadir=/srv/data|log=/srv/data/mysqld.err|pid=/run/cluster/mysql/mysql:db.pid|socket=/srv/s"},
		{"named", []conf.Attr{{Key: "name", Value: "x"}, {Key: "config_file", Value: "/srv/n"}},
			"monitor_ip=10.0.0.1|named_config=/srv/n|named_pidfile=/run/cluster/named/named:x.pid|named_user=named|rndc=false"},
		{"nfsserver", []conf.Attr{{Key: "path", Value: "/srv"}, {Key: "nfspath", Value: "nfs"}}, "nfs_ip=10.0.0.1,10.0.0.2|nfs_shared_infodir=/srv/nfs"},
		{"lvm", []conf.Attr{{Key: "vg_name", Value: "v"}}, "vg_access_mode=system_id|vgname=v"},
	} {
		wants(t, c.typ, run("start", c.typ, c.attrs...), "")
		given, err := os.ReadFile(dir + "/given")
		if got := strings.ReplaceAll(strings.TrimSpace(string(given)), "\n", "|"); err != nil || got != c.want {
			t.Errorf("%s receives %s, %v; want %s", c.typ, got, err, c.want)
		}
	}
	wants(t, "status", run("status", "mysql"), "")
	if err := os.WriteFile(dir+"/liar", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	wants(t, "stop by a liar", run("stop", "mysql"), "ocf:heartbeat:mysql reported a successful stop")
	if err := os.Remove(dir + "/liar"); err != nil {
		t.Fatal(err)
	}
	wants(t, "stop", run("stop", "mysql"), "")
	wants(t, "status after", run("status", "mysql"), "returned 7")
	if err := os.Remove(dir + "/calls"); err != nil {
		t.Fatal(err)
	}
	for _, action := range []string{"start", "status", "stop"} {
		wants(t, action+" of Oracle", run(action, "orainstance", conf.Attr{Key: "name", Value: "db"}, conf.Attr{Key: "listeners", Value: "l1 l2"}), "")
	}
	calls, err := os.ReadFile(dir + "/calls")
	if want := "start oracle \nstart oralsnr l1\nstart oralsnr l2\nmonitor oracle \nmonitor oralsnr l1\nmonitor oralsnr l2\n" +
		"stop oralsnr l2\nmonitor oralsnr l2\nstop oralsnr l1\nmonitor oralsnr l1\nstop oracle \nmonitor oracle \n"; err != nil || string(calls) != want {
		t.Errorf("Oracle's agents are called %q, %v; want %q", calls, err, want)
	}
	wants(t, "what cannot be had", run("start", "named", conf.Attr{Key: "named_sdb", Value: "1"}), `named_sdb="1" is not supported by ocf:heartbeat:named`)
	wants(t, "no agent", Program{OCFRoot: root + "/none"}.Run(t.Context(), Call{Type: "mysql", Action: "stop"}), "ocf:heartbeat:mysql is missing")
}

// The agents that are installed have the parameters that they are given, and get
// the required ones.
func TestHeartbeatParameters(t *testing.T) {
	root := cmp.Or(os.Getenv("OCF_ROOT"), heartbeatRoot)
	if _, err := os.Stat(root + "/resource.d/heartbeat"); err != nil {
		t.Skip("no OCF agents here: " + root)
	}
	for typ, h := range heartbeats {
		cmd := exec.Command(root+"/resource.d/heartbeat/"+h.agent, "meta-data")
		cmd.Env = []string{"PATH=" + path, "OCF_ROOT=" + root}
		out, err := cmd.Output()
		if err != nil {
			t.Errorf("%s: %v", h.agent, err)
			continue
		}
		meta, _, err := parseMetadata(strings.NewReader(string(out)))
		if err != nil {
			t.Errorf("%s: %v", h.agent, err)
			continue
		}
		var given []string
		for _, name := range h.names {
			given = append(given, name)
		}
		if h.more != nil {
			more, err := h.more(&task{ctx: t.Context()})
			if err != nil {
				t.Errorf("%s: %v", typ, err)
			}
			for _, a := range more {
				given = append(given, a.Key)
			}
		}
		for _, name := range given {
			if !slices.ContainsFunc(meta.Parameters, func(p Parameter) bool { return p.Name == name }) {
				t.Errorf("%s: %s has no parameter %s", typ, h.agent, name)
			}
		}
		for _, p := range meta.Parameters {
			if p.Required && !slices.Contains(given, p.Name) {
				t.Errorf("%s: %s wants %s", typ, h.agent, p.Name)
			}
		}
	}
}

// An export ends also when its client's name is not known any more.
func TestExportToALostHost(t *testing.T) {
	if _, err := os.Stat(heartbeatRoot + "/resource.d/heartbeat/exportfs"); err != nil {
		t.Skip(err)
	}
	if _, err := exec.LookPath("exportfs"); err != nil {
		t.Skip(err)
	}
	if !separate(t, "-nmpf", `mount -t tmpfs none /run; mount -t tmpfs none /var/lib/nfs; touch /var/lib/nfs/etab /var/lib/nfs/rmtab
		echo '10.9.0.2 client.example.com client' >/run/hosts; mount --bind /run/hosts /etc/hosts`) {
		return
	}
	attrs := []string{"target", "client", "path", t.TempDir(), "options", "rw"}
	wants(t, "start", act(t, "start", 0, "nfsclient", attrs...), "")
	wants(t, "status", act(t, "status", 0, "nfsclient", attrs...), "")
	if err := os.WriteFile("/etc/hosts", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	wants(t, "stop", act(t, "stop", 0, "nfsclient", attrs...), "")
	if left, err := os.ReadFile("/var/lib/nfs/etab"); err != nil || len(left) > 0 {
		t.Errorf("after the stop there is %s, %v", left, err)
	}
}
