package readiness

import (
	"cmp"
	"os/exec"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/testing/prereq"
)

// chainTools are shell functions. Each leaves a later modification time than the one before.
const chainTools = `set -e
write() { sleep 0.02; qemu-io -f ${3:-qcow2} -c "write -P ${2:-1} 0 4k" $1 >/dev/null; sleep 0.02; }
over() { sleep 0.02; qemu-img create -q -f qcow2 -F ${3:-qcow2} -b $2 $1; }
template() { qemu-img create -q -f raw $1 8M; write $1 $2 raw; }
`

func direct(access func()) error { access(); return nil }

// The VM web has the disk web.qcow2 on the template cloud.img, and the raw disk web-data.img. Another VM has web2.qcow2.
func TestChainCheck(t *testing.T) {
	prereq.Programs(t, "qemu-img", "qemu-io")
	const snapshot, forged = "over web.snap web.qcow2; write web.snap; ", "over forged web.qcow2; write forged; mv forged "
	const trial = "over web.test web.qcow2; write web.test; "
	const overlay, backing = "lacks the later writes in its snapshot", "cloud.img of disk"
	for name, tt := range map[string]struct {
		running, stopped string // the scripts before and after the last look of the holder
		format           string // of web.qcow2 at the start
		want             string
	}{
		"unchanged":                {},
		"lost snapshot":            {stopped: snapshot, want: overlay},
		"with an absolute name":    {stopped: "over web.snap $PWD/web.qcow2; write web.snap", want: overlay},
		"with another stem":        {stopped: "over monday.qcow2 web.qcow2; write monday.qcow2", want: overlay},
		"of the raw disk":          {stopped: "over web-data.snap web-data.img raw; write web-data.snap", want: overlay},
		"with a name used before":  {running: snapshot, stopped: "rm web.snap; " + snapshot, want: overlay},
		"empty overlay":            {stopped: "over web.snap web.qcow2"},
		"merged while running":     {running: snapshot},
		"merged, and restored":     {running: snapshot + "write web.qcow2", stopped: "touch -d yesterday web.qcow2"},
		"test overlay in use":      {running: trial, stopped: "write web.test"},
		"test overlay replaced":    {running: trial, stopped: "over new web.qcow2; write new; mv new web.test", want: overlay},
		"beside a test overlay":    {running: trial, stopped: snapshot + "write web.test", want: "web.snap"},
		"merged offline":           {stopped: snapshot + "qemu-img commit -q web.snap"},
		"merged offline, and kept": {stopped: snapshot + "sleep 0.02; qemu-img commit -q -d web.snap"},
		"backup":                   {stopped: "cp web.qcow2 web.full.qcow2; over web.inc.qcow2 web.full.qcow2; write web.inc.qcow2"},
		"forged by another VM":     {stopped: forged + "web2.qcow2"},
		"forged by the VM":         {stopped: forged + "web-data.img"},
		"forged by a stranger":     {stopped: forged + "shop.img"},

		"template replaced":        {stopped: "template new 2; mv new cloud.img", want: backing},
		"template overwritten":     {stopped: "template new 2; cp new cloud.img", want: backing},
		"template of another size": {stopped: "truncate -s 9M cloud.img", want: backing},
		"template with other end":  {stopped: "qemu-io -f raw -c 'write 8188k 4k' cloud.img", want: backing},
		"link to another template": {stopped: "template new 2; ln -sf new cloud.img", want: backing},
		"identical template":       {stopped: "cp cloud.img new; mv new cloud.img"},
		"committed to template":    {stopped: "qemu-img commit -q web.qcow2"},
		"cloned again":             {stopped: "template cloud.img 2; rm web.qcow2; over web.qcow2 cloud.img raw"},
		"compacted":                {stopped: "qemu-img convert -O qcow2 -B cloud.img -F raw web.qcow2 new; mv new web.qcow2"},
		"flattened":                {stopped: "qemu-img convert -O qcow2 web.qcow2 new; mv new web.qcow2; template cloud.img 2"},
		"rebased":                  {stopped: "template new 2; qemu-img rebase -b new -F raw web.qcow2; template cloud.img 3"},
		"header of a raw image":    {stopped: "template cloud.img 2", format: "raw"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			sh := func(script string) {
				cmd := exec.Command("sh", "-c", chainTools+script)
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v: %s", script, err, out)
				}
			}
			domain, err := domxml.Parse(strings.ReplaceAll(`<domain><name>web</name><devices>
<disk><driver type='`+cmp.Or(tt.format, "qcow2")+`'/><source file='DIR/web.qcow2'/></disk><disk><driver type='raw'/><source file='DIR/web-data.img'/></disk></devices></domain>`, "DIR", dir))
			if err != nil {
				t.Fatal(err)
			}
			sh("template cloud.img 1; template web-data.img 1; over web.qcow2 cloud.img raw; write web.qcow2 7; " + tt.running)
			c := ChainCheck{Domain: &domain, Access: direct, Search: time.Minute, Managed: func() []diskuse.VM {
				return []diskuse.VM{{Name: "web2", Images: []diskuse.Image{{Names: []string{dir + "/web2.qcow2"}}}}}
			}}
			c.Recorded = vmrecord.Chains{Backing: map[string]string{dir + "/cloud.img": Fingerprint(dir + "/cloud.img")}, Overlays: map[string]int64{}, Foreign: map[string]string{}}
			seen, _ := c.Overlays(domain.Disks[0])
			for _, o := range seen {
				if c.Recorded.Overlays[dir+"/web.qcow2"] = o.Modified; strings.HasSuffix(o.Path, ".test") {
					c.Recorded.Foreign[o.Path] = o.Identity
				}
			}
			sh(tt.stopped)
			got := cmp.Or(c.Disk(domain.Disks[0]), c.Disk(domain.Disks[1]))
			if (got == nil) != (tt.want == "") || got != nil && !strings.Contains(got.Error(), tt.want) {
				t.Errorf("the check returns %v; want %q", got, tt.want)
			}
			c.Recorded = vmrecord.Chains{Accepted: true}
			if got := cmp.Or(c.Disk(domain.Disks[0]), c.Disk(domain.Disks[1])); got != nil {
				t.Errorf("the check returns %v after the administrator has accepted the disks", got)
			}
		})
	}
}

func TestCrowdedDirectory(t *testing.T) {
	prereq.Programs(t, "qemu-img", "qemu-io")
	dir := t.TempDir()
	cmd := exec.Command("sh", "-c", chainTools+`template web.img 1; seq -f 'a%g.qcow2' 2000 | xargs touch; seq -f 'web%g.qcow2' 2000 | xargs touch
over web.top web.img raw; write web.top`)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	disk, accesses := domxml.Disk{Source: domxml.Source{File: dir + "/web.img"}}, 0
	c := ChainCheck{Domain: &domxml.Domain{}, Managed: func() []diskuse.VM { return nil }, Access: func(access func()) error { accesses++; return direct(access) }}
	if err, want := c.Disk(disk), (vmrecord.NewerOverlay{Image: dir + "/web.img", Overlay: dir + "/web.top"}); err != want || accesses > 2*alwaysSearched {
		t.Errorf("a search without time returns %v after %d accesses; want %v", err, accesses, want)
	}
}
