package main

import (
	"bytes"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// Whatever brings a configuration into force names the services that it stops: those
// that were removed, and those that an old copy of the file never had.
func TestStoppedServicesAreNamed(t *testing.T) {
	const (
		nodes   = `<clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes>`
		running = `<cluster name="a" config_version="3">` + nodes + `<rm><vm name="vm1"/><vm name="vm2"/></rm></cluster>`
		old     = `<cluster name="a" config_version="3">` + nodes + `<rm><vm name="vm1"/></rm></cluster>`
	)
	for _, tc := range []struct {
		name, file, args string
		down             []string
		warns            bool
	}{
		{"an edit", running, "--rmvm vm2 --activate", nil, true},
		{"an edit and its sync", running, "--rmvm vm2 --sync --activate", nil, true},
		{"by another node", running, "--rmvm vm2 --sync --activate", []string{"n1"}, true},
		{"an old copy", old, "--sync --activate", nil, true},
		{"not activated", running, "--rmvm vm2 --sync", nil, false},
		{"nothing is stopped", running, "--sync --activate", nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &world{g: &golden{hosts: map[string]*hostCase{"n1": {}, "n2": {}}}, confs: map[string]string{"n1": tc.file, "n2": running}, down: tc.down, active: running}
			w.now = cluster.Status{Members: []cluster.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}},
				Services: []cluster.Service{{Name: "vm:vm2", State: cluster.Started, Owner: 2}}}
			var out, stderr bytes.Buffer
			c := &command{stdout: &out, stderr: &stderr, host: w.host}
			if exit := c.run(t.Context(), append([]string{"-h", "n1"}, strings.Fields(tc.args)...)); exit != 0 {
				t.Fatalf("exit status %d: %s%s", exit, &out, &stderr)
			}
			if got := strings.Count(stderr.String(), "warning: vm:vm2 removed (left running on n2, unmanaged and without failover)\n") == 1; got != tc.warns {
				t.Errorf("it warns: %v; want %v:\n%s", got, tc.warns, &stderr)
			}
		})
	}
}
