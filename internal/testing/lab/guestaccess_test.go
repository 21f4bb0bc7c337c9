package lab

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image/png"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// TestGuestAccess opens the console of a real guest, takes its screenshot and measures it, on its
// owner and from the other node.
func TestGuestAccess(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	c.vms = `<vm name="web" xmlfile="/root/web.xml" autostart="0"/><vm name="blind" xmlfile="/root/blind.xml" autostart="0"/>`
	web := regexp.MustCompile(`(?s)<serial .*</serial>`).ReplaceAllString(Guest{Name: "web"}.XML(), `<serial type='pty'/><video><model type='vga'/></video>`)
	for _, h := range c.Hosts {
		must(t, h.WriteFile("/root/web.xml", web, 0o600))
		must(t, h.WriteFile("/root/blind.xml", Guest{Name: "blind"}.XML(), 0o600))
	}
	c.form(t)
	enable(t, c.host2, "web")
	enable(t, c.host2, "blind")
	for _, h := range c.Hosts {
		const get = "curl -sS --unix-socket /run/cluster/cmand.sock http://cmand"
		// The guest prints a line ten times a second. Ctrl+] ends the console.
		wantOutput(t, h, `: >/root/out; (until [ $(wc -l </root/out) -gt 20 ]; do sleep 0.2; done; printf '\035'; sleep 2) |
			timeout 40 script -qefc 'clusvcadm --console vm:web' /root/out; echo "status $?"`,
			"vm:web is running on "+c.host2.ClusterName(), "Connected to domain", " seq=", "status 0")

		var image []byte
		out := run(t, h, "sh", "-c", get+"/v1/screenshot?service=vm:web")
		if err := json.Unmarshal([]byte(out), &image); err != nil {
			t.Errorf("%s: no screenshot: %s", h.Name, out)
		} else if screen, err := png.Decode(bytes.NewReader(image)); err != nil || screen.Bounds().Dx() < 640 {
			t.Errorf("%s: the screenshot is no PNG image of a display: %v", h.Name, err)
		}
		wantOutput(t, h, get+"/v1/screenshot?service=vm:blind", "cannot take a screenshot of vm:blind: ", "no screens")

		var usage []cluster.Usage
		out = run(t, h, "sh", "-c", get+"/v1/usage")
		must(t, json.Unmarshal([]byte(out), &usage))
		var rss cluster.MiB
		fmt.Sscanf(strings.TrimSpace(run(t, c.host2, "sh", "-c", "virsh dommemstat web | grep rss")), "rss %d", &rss)
		t.Logf("%s: %s; libvirt's rss is %d KiB", h.Name, out, rss)
		if len(usage) != 2 || len(usage[0].Guests) != 0 || usage[0].Memory == 0 {
			t.Fatalf("%s: want two nodes, the first without guests", h.Name)
		}
		guest, node := usage[1].Guests["web"], usage[1].Load
		if off := guest.Memory - rss>>10; guest.CPUs <= 0 || guest.CPUs > 2 || node.CPUs <= 0 || max(off, -off) > 16 {
			t.Errorf("%s: web uses %+v and its node %+v", h.Name, guest, node)
		}
	}
}
