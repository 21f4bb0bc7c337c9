package resource

import (
	"context"
	"fmt"
	"testing"

	"fangnetz/internal/model/conf"
)

// What an earlier resource may provide is unproven, and no obstacle.
func TestRequirements(t *testing.T) {
	if !apart(t, `ip link add name here type veth peer name there; ip link set here up; ip addr add 10.9.0.1/24 dev here
		mount -t tmpfs none /mnt; echo '#! /bin/nosh -e' >/mnt/script; chmod +x /mnt/script`) {
		return
	}
	h := NewHost(nil, nil)
	h.Agents = func(context.Context) (Agents, error) { return shippedTypes(t), nil }
	const fs = `<fs name="d" device="/dev/vg/d" mountpoint="/srv/d"/>`
	for resources, want := range map[string]string{
		fs + `<ip address="10.9.0.9"/>`:                                                "true [/dev/vg/d] [here] 0 ",
		`<ip address="10.9.0.9" monitor_link="0"/>`:                                    "true [] [] 0 ",
		`<script name="s" file="/mnt/script"/>`:                                        "false [] [] 1 ",
		`<ip address="10.8.0.9"/>`:                                                     "true [] [] 1 ",
		`<script name="s" file="/bin/true"><ip address="10.8.0.9"/></script>`:          "false [] [] 0 ",
		fs + `<lvm name="l" vg_name="vg"/>`:                                            "false [] [] 0 ",
		fs + `<script name="s" file="/srv/d/run"/>`:                                    "false [/dev/vg/d] [] 0 ",
		fs + `<script name="s" file="/srv/e/run"/>`:                                    "false [/dev/vg/d] [] 1 ",
		fs + `<postgres-8 name="p" postmaster_user="root" config_file="/srv/d/conf"/>`: "false [/dev/vg/d] [] 0 root=0",
		`<postgres-8 name="p" postmaster_user="root" config_file="/srv/e/conf"/>`:      "false [] [] 1 ",
	} {
		r, err := h.Requirements(t.Context(), `<cluster><rm><service name="s">`+resources+`</service></rm></cluster>`, conf.Service{Type: "service", Name: "s"})
		if got := fmt.Sprintf("%v %v %v %d %s", r.Complete, r.Devices, r.Links, len(r.Missing)+len(r.Obstacles), r.Accounts); got != want || err != nil {
			t.Errorf("%s needs %+v, error %v; want %s", resources, r, err, want)
		}
	}
}
