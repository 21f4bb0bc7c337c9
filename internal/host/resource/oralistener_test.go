package resource

import (
	"os"
	"testing"
)

// The fake lsnrctl always reports a good status, as it does when another node has the listener.
func TestOracleListener(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("runuser needs root")
	}
	if !separate(t, "-nmpf", `mount -t tmpfs none /mnt
		mkdir -m 777 /mnt/bin /mnt/net
		echo 'while [ -e up ]; do sleep 0.1; done' >/mnt/net/L1
		cat >/mnt/bin/lsnrctl <<-'END'
			#!/bin/bash
			cd "${TNS_ADMIN:?}"
			echo "$USER $*" >>calls
			alive() { pgrep -f "^$ORACLE_HOME/bin/tnslsnr" >/dev/null; }
			case $1 in
			start) touch up; (exec -a "$ORACLE_HOME/bin/tnslsnr" bash "$2" -inherit) &
				until alive; do sleep 0.1; done;;
			stop) rm up; while alive; do sleep 0.1; done;;
			esac
		END
		chmod 755 /mnt/bin/lsnrctl`) {
		return
	}
	for _, step := range []struct{ action, name, want string }{
		{"stop", "L1", ""}, {"status", "L1", "is not running"},
		{"start", "L1", ""}, {"start", "L1", ""}, {"status", "l1", ""}, {"status", "L", "is not running"},
		{"stop", "L1", ""}, {"status", "L1", "is not running"},
	} {
		err := act(t, step.action, 0, "oralistener", "name", step.name, "home", "/mnt/", "user", "nobody", "tns_admin", "/mnt/net")
		wants(t, step.action+" "+step.name, err, step.want)
	}
	calls, err := os.ReadFile("/mnt/net/calls")
	if want := "nobody start L1\nnobody status L1\nnobody status l1\nnobody stop L1\n"; err != nil || string(calls) != want {
		t.Errorf("lsnrctl calls: %q, %v; want %q", calls, err, want)
	}
}
