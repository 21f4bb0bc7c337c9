package lab

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// promptInit runs before the guest's init. It prompts on the display, without a blinking cursor, and repeats each
// line on the serial port.
const promptInit = `#!/bin/busybox sh
/bin/busybox mknod /screen c 4 1
/bin/busybox mknod /dev/null c 1 3
{
	printf '\033c\033[?25l' >&0
	while printf 'linux> ' >&0 && echo prompting && read -r line; do echo "typed: $line."; done
} <>/screen &
exec /init
`

// screenProbe defines ink(), the number of lit pixels, and records when each connection has drawn its first picture.
// A reload would lose both.
const screenProbe = `window.pictures = [];
window.ink = () => {
	const c = document.querySelector("#screen canvas");
	return c.getContext("2d").getImageData(0, 0, c.width, c.height).data.reduce((n, v, i) => n + (i % 4 == 0 && v > 100), 0);
};
setInterval(() => {
	const c = document.querySelector("#screen canvas");
	if (c?.width && !c.drawn && c.getContext("2d").getImageData(0, 0, 1, 1).data[3]) c.drawn = pictures.push(Date.now());
}, 20)`

// consolePair is a pair whose guest, linux, is shown by the luci of host1.
type consolePair struct {
	*witnessPair
	luciTab
}

// definePromptGuest defines the guest linux. Its VNC display has a password and no listener.
func definePromptGuest(t *testing.T, h *Host, dir string) {
	must(t, h.WriteFile("/root/prompt", promptInit, 0o755))
	shell(t, h, fmt.Sprintf(`cd /root; { cat %s/initrd; echo prompt | cpio --quiet -o -H newc | gzip -1; } >%s/initrd
qemu-img create -q -f qcow2 %[2]s/vda.qcow2 4M`, guestDir, dir))
	disk := "<disk type='file'><driver name='qemu' type='qcow2' cache='none'/><source file='" + dir + "/vda.qcow2'/><target dev='vda'/></disk>"
	text := strings.NewReplacer(guestDir+"/initrd", dir+"/initrd", "</cmdline>", " rdinit=/prompt</cmdline>", "</devices>",
		disk+`<graphics type='vnc' passwd='unknown'><listen type='none'/></graphics><video><model type='vga'/></video></devices>`).Replace(Guest{Name: "linux"}.XML())
	must(t, h.WriteFile("/root/linux.xml", text, 0o644))
	run(t, h, "virsh", "define", "/root/linux.xml")
}

func (p consolePair) serialCount(h *Host, text string) int {
	all, _ := h.ConsoleText("linux")
	return strings.Count(all, text)
}

func (p consolePair) awaitSerial(h *Host, text string, before int) {
	p.t.Helper()
	eventually(p.t, time.Minute, "the guest prints "+text, func() string {
		if p.serialCount(h, text) > before {
			return ""
		}
		all, _ := h.ConsoleText("linux")
		return fmt.Sprintf("it has printed %q", regexp.MustCompile("typed: .*").FindAllString(all, -1))
	})
}

// typeLine types on the keyboard, and requires the echo on the screen and the line in the guest on a host.
func (p consolePair) typeLine(h *Host, line string) {
	p.t.Helper()
	const inkPerLetter = 15 // the sparsest letter has more
	p.luciTab.await(`document.activeElement.tagName == "CANVAS" && ink() > 0`)
	before := -1.0
	for now := p.number("ink()"); now != before; now = p.number("ink()") {
		before = now
		time.Sleep(time.Second)
	}
	p.do(chromedp.KeyEvent(line))
	p.luciTab.await(fmt.Sprintf("ink() >= %v + %d", before, inkPerLetter*len(line)))
	p.do(chromedp.KeyEvent("\r"))
	p.awaitSerial(h, "typed: "+line+".", 0)
}

func apiOf(h *Host) *wire.Client { return wire.New(h.Path(wire.Socket)) }

// follows runs a move, waits for the picture from the new owner, and logs how long after the move that came.
func (p consolePair) follows(to *Host, move func()) {
	p.t.Helper()
	before := p.number("pictures.length")
	move()
	awaitService(p.t, witnessDeadline, "vm:linux", "started "+to.ClusterName(), p.host1)
	p.luciTab.await(fmt.Sprint("pictures.length > ", before))
	past, err := apiOf(p.host1).History(p.t.Context(), "vm:linux")
	must(p.t, err)
	past = slices.DeleteFunc(past, func(e cluster.Entry) bool { return e.To == 0 })
	last := past[len(past)-1]
	p.t.Logf("%s to %s took %d ms; the picture returned %d ms after its end", last.What, to.Name, last.Ended-last.Began, int64(p.number("pictures.at(-1)"))-last.Ended)
}

func (p consolePair) migrateTo(h *Host) {
	p.t.Helper()
	p.follows(h, func() { run(p.t, p.host1, "clusvcadm", "-M", "vm:linux", "-m", h.ClusterName()) })
}

// stallViewer connects through a host, requests more uncompressed pictures than all buffers hold, and reads none.
func (p consolePair) stallViewer(h *Host) {
	var stream io.ReadWriteCloser
	eventually(p.t, time.Minute, "a second viewer connects", func() string {
		var err error
		if stream, err = apiOf(h).Console(p.t.Context(), wire.ConsoleRequest{Service: "vm:linux"}); err != nil {
			return err.Error()
		}
		return ""
	})
	// RFC 6143: the version, no authentication, a shared session; then requests for 720x400 pixels.
	_, err := io.WriteString(stream, "RFB 003.008\n\x01\x01")
	for i := 0; i < 20 && err == nil; i++ {
		_, err = io.WriteString(stream, "\x03\x00\x00\x00\x00\x00\x02\xd0\x01\x90")
		time.Sleep(100 * time.Millisecond)
	}
	must(p.t, err)
}

// TestConsole types into a Linux guest in Chromium, which follows the guest without a reload.
func TestConsole(t *testing.T) {
	prereq.Long(t)
	p := consolePair{witnessPair: witnessPairIn(t, rack(t, 2, append(programs(t), "../../../bin/luci")...))}
	definePromptGuest(t, p.host2, sharePath("pair"))
	run(t, p.host2, "virsh", "start", "linux")
	p.form(t)
	shell(t, p.host2, "ccs --addvm linux --activate")
	p.luciTab = openLuci(t, p.host1)
	p.awaitSerial(p.host2, "prompting", 0)
	ports, err := p.host2.Listeners()
	must(t, err)
	p.do(chromedp.Navigate(p.url + "/console?service=vm:linux"))
	p.number(screenProbe)
	p.typeLine(p.host2, "hello")
	p.awaitText("Viewers: root")
	if now, err := p.host2.Listeners(); err != nil || !slices.Equal(now, ports) {
		t.Errorf("the owner listens on %v, %v; want %v", now, err, ports)
	}
	const symbols = "aZ 09~!@#$%^&*()_+{}|:\"<>?`-=[]\\;',./"
	p.do(chromedp.SendKeys(chromedp.CSS("#typing input"), symbols), chromedp.Click(chromedp.CSS("#typing button")))
	p.luciTab.await(`document.activeElement.tagName == "CANVAS"`)
	p.do(chromedp.SetValue(chromedp.CSS("#keys select"), "Enter"), chromedp.Click(chromedp.CSS("#keys button")))
	p.awaitSerial(p.host2, "typed: "+symbols+".", 0)

	p.migrateTo(p.host1)
	p.typeLine(p.host1, "migrated")
	p.migrateTo(p.host2)
	p.typeLine(p.host2, "back")
	p.checkLayout()
	p.checkStalledViewers()
	p.checkPausedGuestAndRestarts()

	shell(t, p.host2, "mkdir -p /var/log/cluster; seq 100000 >/var/log/cluster/upgrade.log")
	if text, err := apiOf(p.host1).HookLog(t.Context(), p.host2.ClusterName()); len(text) != 64<<10 || !strings.HasSuffix(text, "\n100000\n") {
		t.Errorf("HookLog returns %d bytes, %v; want the last 64 KiB", len(text), err)
	}

	prompts := p.serialCount(p.host1, "prompting")
	p.follows(p.host1, func() { must(t, p.host2.PowerOff()) })
	p.awaitSerial(p.host1, "prompting", prompts)
	p.typeLine(p.host1, "recovered")
	wantOutput(t, p.host1, "clustat --history", "console-open", "console-close", "(luci:")

	p.checkButtons()
	p.do(chromedp.Navigate(p.url + "/console?service=vm:linux"))
	p.awaitText("Viewers: root")
	p.number(`fetch("/logout", {method: "POST", body: new URLSearchParams(new FormData(document.querySelector(".who")))}), 0`)
	p.awaitText("Password")
	awaitScript(t, p.host1, `virsh qemu-monitor-command linux '{"execute":"query-vnc-servers"}' | grep -F '"clients":[]'`)
}

// checkButtons presses the guest's buttons on the page of the VM, which runs on host1.
func (p consolePair) checkButtons() {
	press := func(verb, state string) {
		p.do(chromedp.Navigate(p.url + "/service?name=vm:linux"))
		for _, button := range []string{".ways button[value=" + verb + "]", `form[action="/act"] button`} {
			p.luciTab.await(fmt.Sprintf("document.querySelector(%q) != null", button))
			p.number(fmt.Sprintf("document.querySelector(%q).click(), 0", button))
		}
		p.luciTab.await(`location.pathname == "/service" && document.getElementById("said").innerText.includes("Success")`)
		wantOutput(p.t, p.host1, "virsh domstate linux || echo shut off", state)
	}
	press("pause", "paused")
	press("resume", "running")
	prompts := p.serialCount(p.host1, "prompting")
	press("reset", "running")
	p.awaitSerial(p.host1, "prompting", prompts)
	press("force-off", "shut off")
	press("enable", "running")
}

// checkStalledViewers requires that the browser, QEMU's monitor and a migration work while two viewers do not read.
// They connect during a backup.
func (p consolePair) checkStalledViewers() {
	shell(p.t, p.host2, `echo "<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup'/></domainbackup>" | virsh backup-begin linux /dev/stdin`)
	p.stallViewer(p.host1)
	p.stallViewer(p.host2)
	run(p.t, p.host2, "virsh", "domjobabort", "linux")
	p.typeLine(p.host2, "shared")
	run(p.t, p.host2, "virsh", "qemu-monitor-command", "linux", "--hmp", "info status")
	if v, err := apiOf(p.host1).Viewers(p.t.Context(), wire.ConsoleRequest{Service: "vm:linux"}); len(v.Users) != 3 {
		p.t.Errorf("the viewers are %v, %v; want the browser and both stalled ones", v, err)
	}
	p.t.Log("the next migration has two stalled viewers")
	p.migrateTo(p.host1)
	p.migrateTo(p.host2)
}

// checkPausedGuestAndRestarts restarts each cmand. The reconnections must not resume the guest.
func (p consolePair) checkPausedGuestAndRestarts() {
	run(p.t, p.host2, "virsh", "suspend", "linux")
	for _, h := range p.Hosts {
		before := p.number("pictures.length")
		p.endUnit(p.t, h)
		p.startUnit(p.t, h)
		p.awaitWhole(p.t)
		p.luciTab.await(fmt.Sprint("pictures.length > ", before))
	}
	wantOutput(p.t, p.host2, "virsh domstate linux", "paused")
	run(p.t, p.host2, "virsh", "resume", "linux")
	p.typeLine(p.host2, "resumed")
}
