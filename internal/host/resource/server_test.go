package resource

import (
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// Samba and Tomcat get their settings as arguments, and run as long as their processes do.
func TestSambaAndTomcat(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /run; mount -t tmpfs none /usr/local/sbin; (cd /usr/local/sbin; mkdir /run/logs
		cat >smbd <<-'END'
			#!/bin/sh
			echo "${0##*/} $*" >>/run/calls
			export file="${4##*=}/${0##*/}.pid"
			setsid sh -c 'echo $$ >"$file"; sleep 600; :' "$@" >/dev/null 2>&1 &
			until [ -s "$file" ]; do sleep 0.1; done
		END
		cp smbd nmbd
		printf '#!/bin/sh\necho No\n' >testparm
		printf '#!/bin/sh\nshift 5; exec "$@"\n' >setpriv
		printf '#!/bin/sh\necho "java $*" >>/run/calls; sleep 600; :\n' >java
		echo 'CATALINA_HOME=/run TOMCAT_USER=root JAVA_OPTS=-Xmx9m' >/run/config
		chmod 755 *)`) {
		return
	}
	run := func(action, typ, config string) error {
		return Program{}.Run(t.Context(), Call{Resource: typ + ":x", Type: typ, Action: action, Addresses: []string{"10.0.0.1"}, Limit: time.Minute,
			Attrs: []conf.Attr{{Key: "name", Value: "x"}, {Key: "config_file", Value: config}}})
	}
	for typ, want := range map[string]string{"samba": "--option=interfaces=10.0.0.1", "smb": "nmbd -D -s /etc/samba/smb.conf.x", "tomcat-6": "-Xmx9m -classpath /run/bin/bootstrap.jar"} {
		wants(t, typ+" start", run("start", typ, "/run/config"), "")
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(serverPause) {
			if calls, _ := os.ReadFile("/run/calls"); strings.Contains(string(calls), want) {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("%s ran %s; want %s", typ, calls, want)
			}
		}
		for _, action := range []string{"status", "stop", "stop"} {
			wants(t, typ+" "+action, run(action, typ, "/run/config"), "")
		}
		wants(t, typ+" after the stop", run("status", typ, "/run/config"), "is not running")
	}
	wants(t, "missing configuration", run("start", "tomcat-6", "/run/none"), "/run/none")
}
