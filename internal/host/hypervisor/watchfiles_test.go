package hypervisor

import "testing"

func TestFileChangesDuringAMigration(t *testing.T) {
	c := fileChanges{statusDir: t.TempDir(), due: map[string]bool{}, migration: map[string]string{}}
	status := c.statusDir + "/web.xml"
	for _, step := range []struct {
		what, job     string
		nvram, report bool
	}{
		{what: "a backup", job: "backup", report: true},
		{what: "its next phase", job: "backup", report: true},
		{what: "an arrival", job: "migration in", report: true},
		{what: "its next phase", job: "migration in"},
		{what: "a departure", job: "migration out", report: true},
		{what: "a UEFI variable", job: "migration out", nvram: true, report: true},
		{what: "the next phase", job: "migration out"},
		{what: "an abort", job: "none", report: true},
		{what: "another attempt", job: "migration out", report: true},
	} {
		write(t, status, "<domstatus><job type='none' async='"+step.job+"' phase='x'/></domstatus>")
		if step.nvram {
			c.add("web", "/var/lib/libvirt/qemu/nvram/web_VARS.fd")
		}
		c.add("web", status)
		if got := c.take(); (len(got) == 1) != step.report {
			t.Errorf("%s (%s): take = %q; want a report: %v", step.what, step.job, got, step.report)
		}
	}
}
