package main

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// What an update does to the resources of a service is said before.
func TestDiffOfServices(t *testing.T) {
	const tree = `<resources><script name="shared" file="/s"/></resources><service name="web"><fs name="data" device="/dev/a" mountpoint="/a"><script name="x" file="/x"/></fs><ip address="10.0.0.1"/><script ref="shared"/></service>`
	running := strings.Replace(fine, "<rm>", "<rm>"+tree, 1)
	next := strings.Replace(running, `version="7"`, `version="8"`, 1)
	on := func(state cluster.State, flags cluster.Flags) []cluster.Service {
		return []cluster.Service{{Name: "service:web", State: state, Owner: 2, Flags: flags}}
	}
	for _, c := range []struct {
		fact, from, to string
		services       []cluster.Service
		want           string
	}{
		{"a leaf", `file="/x"`, `file="/y"`, on(cluster.Started, 0),
			"service:web: stops script:x; starts script:x (applies immediately; the other resources keep running on node2)\n"},
		{"a node of the tree", `device="/dev/a"`, `device="/dev/b"`, on(cluster.Started, 0),
			"service:web: stops script:x, fs:data; starts fs:data, script:x (applies immediately; the other resources keep running on node2)\n"},
		{"a shared resource", `file="/s"`, `file="/t"`, on(cluster.Started, 0), "<resources>: contents changed\n" +
			"service:web: stops script:shared; starts script:shared (applies immediately; the other resources keep running on node2)\n"},
		{"frozen", `file="/x"`, `file="/y"`, on(cluster.Started, cluster.Frozen),
			"service:web: stops script:x; starts script:x (applies when unfrozen; keeps running on node2)\n"},
		{"stopped", `file="/x"`, `file="/y"`, on(cluster.Stopped, 0), "service:web: stops script:x; starts script:x (WILL BE STARTED; to keep it off, disable it)\n"},
		{"a policy", `<service name="web"`, `<service name="web" recovery="relocate"`, on(cluster.Started, 0),
			"service:web: recovery restart -> relocate (applies immediately; keeps running on node2)\n"},
		{"a domain where there was none", `<service name="web"`, `<service name="web" domain="first"`, on(cluster.Started, 0),
			"service:web: domain (none) -> first (WILL BE RESTARTED on node2)\n" +
				"service:web: stops script:shared, ip:10.0.0.1, script:x, fs:data; starts fs:data, script:x, ip:10.0.0.1, script:shared (WILL BE RESTARTED on node2)\n"},
		{"how a resource is watched", `file="/x"/>`, `file="/x"><action name="status" interval="5"/></script>`, on(cluster.Started, 0),
			"service:web: resources changed (applies immediately; keeps running on node2)\n"},
	} {
		t.Run(c.fact, func(t *testing.T) {
			got := checked(t, strings.Replace(next, c.from, c.to, 1), &fakeCmand{running: running, services: c.services}, "diff", "c")
			if want := (result{c.want, "", 1}); got != want {
				t.Errorf("diff = %+v; want %+v", got, want)
			}
		})
	}
}

// formerCmand gives no forecast.
type formerCmand struct{ wire.Backend }

func TestDiffPromisesNothingWithoutAForecast(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("c", []byte(strings.NewReplacer(`"7"`, `"8"`, `path="/a"`, `path="/b"`).Replace(fine)), 0o600); err != nil {
		t.Fatal(err)
	}
	wiretest.Serve(t, formerCmand{&fakeCmand{running: fine, services: beside}}, true)
	want := result{"vm:web: path /a -> /b (cmand gave no forecast, so the effect on the service is unknown)\n", "", 1}
	if got := ccsTool("diff", "c"); got != want {
		t.Errorf("diff = %+v; want %+v", got, want)
	}
}
