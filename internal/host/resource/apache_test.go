package resource

import (
	"os"
	"testing"
)

// Each web server is known by its own processes, whoever else has one here.
func TestApache(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /run; mount -t tmpfs none /usr/local/sbin
		cat >/usr/local/sbin/httpd <<-'END'
			#!/bin/sh
			case "$*" in *wrong*) echo Syntax error >&2; exit 1 ;; esac
			[ "$DAEMON" ] || DAEMON=1 exec setsid -f "$0" "$@"
			for arg; do
				case $arg in PidFile*) echo $$ >"${arg#PidFile }" ;; esac
			done
			sleep 300 & wait
		END
		chmod 755 /usr/local/sbin/httpd; ln -s httpd /usr/local/sbin/apache2ctl`) {
		return
	}
	one := []string{"name", "one", "server_root", "/srv", "config_file", "a.conf"}
	two := []string{"name", "number two", "server_root", "/srv", "config_file", "a.conf"}
	wants(t, "status before", act(t, "status", 0, "apache", one...), "apache is not running")
	wants(t, "start", act(t, "start", 0, "apache", one...), "")
	wants(t, "start again", act(t, "start", 0, "apache", one...), "")
	wants(t, "deep status", act(t, "status", 10, "apache", one...), "")
	wants(t, "status of another", act(t, "status", 0, "apache", two...), "apache is not running")
	wants(t, "start of another", act(t, "start", 0, "apache", two...), "")
	wants(t, "stop of another", act(t, "stop", 0, "apache", two...), "")
	wants(t, "status beside it", act(t, "status", 0, "apache", one...), "")
	if err := os.Remove("/run/cluster/apache/apache:one.pid"); err != nil {
		t.Fatal(err)
	}
	wants(t, "status of what is left of one", act(t, "status", 0, "apache", one...), "apache is not running")
	wants(t, "stop", act(t, "stop", 0, "apache", one...), "")
	if left := having("PidFile /run/cluster/apache/apache:one.pid"); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
	wants(t, "stop again", act(t, "stop", 0, "apache", one...), "")
	wants(t, "a wrong file", act(t, "start", 0, "apache", "name", "one", "config_file", "wrong.conf"), "apache failed to start: Syntax error")
}
