package doctor

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestSharedStorageFindings(t *testing.T) {
	for want, plant := range map[string]func(f *fixture){
		"":                                     func(*fixture) {},
		"--lock-type dlm old":                  func(f *fixture) { f.outputs["sh -c vgs"] = "  Skipping clustered VG old.\n" },
		"locktable=examplecluster:x /dev/vg/x": func(f *fixture) { f.outputs["tunegfs2"] = "Lock table: other:x\n" },
		"gfs2_jadd -J 32 -j 1 /x":              func(f *fixture) { f.outputs["gfs2_edit"] = "File journal0\n" },
		"add the option noauto":                func(f *fixture) { f.files["/etc/fstab"] += "/dev/vg/x /x gfs2 defaults" },
		"lockspace x is blocked":               func(f *fixture) { f.outputs["dlm_tool"] += "new status    wait fencing\n" },
		"does not fence through cmand":         func(f *fixture) { f.files["/etc/dlm/dlm.conf"] = "log_debug=1\n" },
		"eth0, the uplink of bridge br0": func(f *fixture) {
			f.outputs["ip -json"] = `[{"ifname":"eth0","flags":["UP"],"master":"br0"},
				{"ifname":"vnet0","flags":["UP","LOWER_UP"],"master":"br0","linkinfo":{"info_kind":"tun"}},` + healthyLinks[1:]
		},
	} {
		f := healthy(t)
		f.files["/etc/fstab"], f.files["/dev/vg/x"], f.files["/sys/kernel/dlm/x"] = f.files["/etc/fstab"]+"/dev/vg/x /x gfs2 noauto", "", ""
		f.outputs["dlm_tool"], f.outputs["tunegfs2"], f.outputs["gfs2_edit"] = "name x\n", "Lock table: examplecluster:x\n", "File journal0\nFile journal1\n"
		plant(f)
		found := Examine(t.Context(), f.write()).Findings
		if len(found) != min(len(want), 1) || want != "" && !strings.Contains(found[0].Text+found[0].Command, want) {
			t.Errorf("want %q, found %+v", want, found)
		}
	}
}

// `cmand doctor --local` has no alarms, so this check must report the storage itself.
func TestUnavailableStorageIsALocalWarning(t *testing.T) {
	unavailable := func(reason string) *cluster.Storage {
		return &cluster.Storage{State: cluster.StorageUnavailable, Reason: reason}
	}
	h := Host{Conf: &conf.Config{}, Node: &conf.Node{Name: "node1"}, Root: t.TempDir(), Status: func(context.Context) (cluster.Status, error) {
		return cluster.Status{Members: []cluster.Member{{Local: true, Storage: unavailable("no dlm_controld")}, {Storage: unavailable("no lvmlockd")}}}, nil
	}}
	out := notes{host: h}
	err := lockManager(t.Context(), &host{Host: h}, &out)
	if err != nil || len(out.found) != 1 {
		t.Fatalf("got %v, %v; want one finding", out.found, err)
	}
	if f := out.found[0]; f.Severity != cluster.FoundWarning || !strings.Contains(f.Text, "no dlm_controld") {
		t.Errorf("got %v; want a warning with this node's reason", f)
	}
}
