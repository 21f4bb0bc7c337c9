package app

import (
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/model/conf"
)

// The daemon calls its required drivers without a test for nil.
func TestOptionsHaveAllRequiredDrivers(t *testing.T) {
	for _, tc := range []struct {
		name, nodes string
		node        *node
		absent      []string
	}{
		{"single node", `<clusternode name="a" nodeid="1"/>`, &node{channel: new(corosync.SingleNode)},
			[]string{"Keep", "Keyring", "Ring", "SetDisarmed", "Watchdog"}},
		{"pair", `<clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/>`,
			&node{channel: new(corosync.Corosync), watchdog: new(watchdogProcess)}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			doc, err := conf.Parse("cluster.conf", []byte(`<cluster name="c" config_version="1"><clusternodes>`+tc.nodes+`</clusternodes></cluster>`))
			if err != nil {
				t.Fatal(err)
			}
			c, _ := doc.Config()
			dir, n := t.TempDir(), tc.node
			b := &beginning{paths: paths{config: dir + "/cluster.conf", socket: dir + "/socket", runDir: dir, stateDir: dir, logDir: dir},
				log: slog.New(slog.DiscardHandler), conf: c, me: &c.Nodes[0]}
			if err := b.openStorage(); err != nil {
				t.Fatal(err)
			}
			n.qdisk, n.damage = b.quorumDisk(), &damage.Reports{StateDir: dir}
			n.host = openHost(b.paths, b.me.Name, n.damage, b.log)
			services, err := openServices(b.paths, n.host, b.log)
			if err != nil {
				t.Fatal(err)
			}
			if absent := nilFields(reflect.ValueOf(b.options(n, services))); !slices.Equal(absent, tc.absent) {
				t.Errorf("the nil drivers are %v; want %v", absent, tc.absent)
			}
		})
	}
}

// nilFields returns the sorted names of a struct's nil functions, pointers and interfaces. An interface that holds a
// nil pointer counts as nil.
func nilFields(options reflect.Value) (names []string) {
	for i := range options.NumField() {
		v := options.Field(i)
		if v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if !v.IsValid() || (v.Kind() == reflect.Func || v.Kind() == reflect.Pointer) && v.IsNil() {
			names = append(names, options.Type().Field(i).Name)
		}
	}
	slices.Sort(names)
	return names
}
