package resource

import (
	"os"
	"testing"

	"fangnetz/internal/model/conf"
)

// Only the state of the unit decides the result. lab/vmtest/systemd.md uses the real systemd.
func TestScriptAsUnit(t *testing.T) {
	if !apart(t, `for d in /run /usr/local/sbin /etc/init.d; do mount -t tmpfs none $d; done
		mkdir -p /run/systemd/system; touch /run/systemd/system/app@.service /run/systemd/system/both.service
		printf '#!/bin/sh\n[ "$*" != "is-active -- app@a.service" ] || cat /run/state' >/usr/local/sbin/systemctl
		printf '#!/bin/sh\nexit 42' >/etc/init.d/both; chmod 755 /usr/local/sbin/systemctl /etc/init.d/both`) {
		return
	}
	for _, c := range []struct{ file, action, state, want string }{
		{"/etc/init.d/app@a", "start", "active", ""},
		{"/etc/rc.d/init.d/app@a", "status", "reloading", ""},
		{"/etc/init.d/app@a", "stop", "failed", ""},
		{"/etc/init.d/app@a", "start", "inactive", "app@a.service is inactive"},
		{"/etc/init.d/app@a", "status", "failed", "returned 7"},
		{"/etc/init.d/app@a", "stop", "active", "app@a.service is active"},
		{"/etc/init.d/app@a", "stop", "Failed to connect to bus", "cannot determine the state"},
		{"/etc/init.d/both", "start", "active", "returned 42"},
		{"/opt/app@a", "start", "active", "no such file"},
	} {
		wants(t, "state", os.WriteFile("/run/state", []byte(c.state), 0o644), "")
		err := Program{}.Run(t.Context(), Call{Resource: "script:app", Type: "script", Action: c.action, Attrs: []conf.Attr{{Key: "file", Value: c.file}}})
		wants(t, c.action+" of "+c.file+" in state "+c.state, err, c.want)
	}
}
