package doctor

import (
	"fmt"
	"testing"
)

func TestDenialsOfCallersAndChildren(t *testing.T) {
	for _, c := range []struct {
		comm, domain, target, name string
		reported                   bool
	}{
		{"fence_cmand", "dlm_controld_t", "cluster_exec_t", "cmand", true},
		{"dlm_controld", "dlm_controld_t", "shell_exec_t", "bash", true},
		{"check.py", "nrpe_t", "cluster_t", "", true},
		{"virsh", "virsh_t", "cluster_tmp_t", "x", true},
		{"rpc-virtqemud", "virtqemud_t", "virt_hook_t", "fangnetz", true},
		{"flock", "drbd_t", "var_run_t", "run", true},
		{"curl", "zabbix_agent_t", "var_run_t", "cmand.sock", true},
		{"cmand-watchdog", "unconfined_service_t", "device_t", "watchdog", true},
		{"httpd", "httpd_t", "var_t", "lucid.html", false},
		{"glusterd", "glusterd_t", "var_t", "cluster", false},
	} {
		f := healthy(t)
		f.outputs["ausearch"] = fmt.Sprintf("avc:  denied  { read } for comm=%q name=%q scontext=u:r:%s:s0 tcontext=u:r:%s:s0 tclass=file", c.comm, c.name, c.domain, c.target)
		got := examine(t.Context(), f.write(), []check{{"denials", denials}}, checkTime).Findings
		if found(got, "warning denials SELinux denied "+c.comm) != c.reported {
			t.Errorf("%+v: findings = %+v", c, got)
		}
	}
}
