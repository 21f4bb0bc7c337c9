package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestDirectPath(t *testing.T) {
	const port, parallel = "error direct path to host2-cluster on the direct path: dropped", "advice direct path vm:vm1 migrates in one stream"
	for attributes, want := range map[string][]string{
		`migrate_options="--parallel"`:                           nil,
		`migration_transport="tcp"`:                              {port},
		`migration_transport="tcp" migrate_options="--parallel"`: {port, parallel},
		`migration_transport="tls"`:                              {port, "error direct path certificates on the node: expired"},
	} {
		f := healthy(t)
		f.conf = strings.Replace(f.conf, `><vm `, ` migration_network="10.0.5.0/24"><vm `+attributes+" ", 1)
		f.host.DirectPath = func(context.Context, *conf.VM, string) error { return errors.New("dropped") }
		f.host.Certificates = func(*conf.VM) error { return errors.New("expired") }
		got := examine(t.Context(), f.write(), []check{{"direct path", directPath}}, checkTime).Findings
		if len(got) != len(want) {
			t.Errorf("%s: findings = %+v; want %q", attributes, got, want)
		}
		for _, text := range want {
			if !found(got, text) {
				t.Errorf("%s: findings = %+v; want %q", attributes, got, text)
			}
		}
	}
}
