package luci

import (
	"bytes"
	"flag"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

var (
	shots = flag.String("shots", "", "write a picture of each page to this folder; make pictures writes those of the documentation")
	only  = flag.String("only", "", "of these alone, separated by commas")
)

// TestPictures shows each page to a person: when all is well, while the configuration is
// changed and taken back, and in trouble.
func TestPictures(t *testing.T) {
	if *shots == "" {
		prereq.Long(t)
		*shots = t.TempDir()
		t.Cleanup(func() { *shots = "" })
	}
	c, l := playScene(t)
	browser := chromium(t)
	p := l.tab(t, browser, "root", true)
	all := func(pages map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(pages)) {
			p.shoot(pages[name], name)
		}
	}
	p.open("/vms")
	p.await(`document.body.innerText.includes("In use")`)
	p.open("/service?name=vm:web")
	p.await(`document.body.innerText.includes("192.0.2.101")`)
	all(map[string]string{"status": "/", "vms": "/vms", "service": "/service?name=vm:web", "node": "/node?name=node1.example.com", "history": "/history", "fencing": "/fencing",
		"whatif": "/whatif?asked=1&up=node2.example.com&up=node3.example.com", "doctor": "/doctor", "configuration": "/configuration", "text": "/configuration/text",
		"element": "/configuration/element?at=rm/vm=web", "device": "/configuration/element?at=fencedevices/fencedevice=bmc1", "drain": "/try?verb=drain&node=node1.example.com"})

	p.open("/configuration/element?at=rm/vm=wiki")
	p.do(chromedp.SetValue(chromedp.CSS("#domain"), "front"), chromedp.Click(chromedp.CSS("button.do")))
	p.open("/configuration/element?at=rm/vm=build")
	p.click(`form[action="/configuration/remove"] button`)
	all(map[string]string{"review": "/configuration/review", "edited": "/configuration"})
	p.open("/configuration/review")
	p.click("button.do")
	p.await(`document.body.innerText.includes("active on all nodes")`)
	all(map[string]string{"pushed": "/configuration"})
	p.click(`form[action="/configuration/back"] button`)
	all(map[string]string{"back": "/configuration/review"})

	b := l.as(t, "root")
	act := func(verb, service string) {
		b.post("/act", "token", b.token(), "verb", verb, "service", service)
		b.ended()
	}
	act("freeze", "vm:mail")
	c.World.Fail("stop", "service:db", true)
	act("stop", "service:db")
	c.World.Break(3, true)
	c.PowerOff(3)
	c.World.Stall("web")
	go c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Migrate, Service: "vm:web", Target: 2})
	p = l.tab(t, browser, "root", true) // whom no banner tells of what the first one did
	p.open("/")
	p.await(`document.body.innerText.includes("cannot be fenced") && document.querySelector(".board progress") != null`)
	large := large().Status // too many nodes for the board
	large.Members, large.Services = append(large.Members, cluster.Member{Name: "node17.example.com", ID: 17, Configured: true}), large.Services[:20]
	many := start(t)
	many.setStatus(t, large)
	many.tab(t, browser, "operate", true).shoot("/", "large")
	many.tab(t, browser, "look", true).shoot("/node?name=node1.example.com", "looker")
	all(map[string]string{"trouble": "/", "migration": "/service?name=vm:web", "failed": "/service?name=service:db", "waiting": "/service?name=service:files",
		"lost": "/node?name=node3.example.com", "past": "/history", "unfenced": "/fencing"})
}

// TestFailoverPictures shows Status while a node awaits fencing, and afterwards.
func TestFailoverPictures(t *testing.T) {
	if *shots == "" {
		prereq.Long(t)
		*shots = t.TempDir()
		t.Cleanup(func() { *shots = "" })
	}
	c, l := playScene(t)
	if _, err := c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Migrate, Service: "vm:wiki", Target: 3}); err != nil {
		t.Fatal(err)
	}
	p := l.tab(t, chromium(t), "root", true)
	c.World.Break(3, true)
	c.PowerOff(3)
	p.open("/")
	p.await(`document.body.innerText.includes("cannot be fenced")`)
	p.shoot("/", "during")
	c.World.Break(3, false)
	p.await(`document.body.innerText.includes("fence device is unproven")`)
	time.Sleep(time.Minute) // the failover waits for the deadline of node3
	p.await(`/Restarted on.*vm:wiki/.test(document.body.innerText) && !document.body.innerText.includes("Not restarted")`)
	p.shoot("/", "failover")
	// The README has room only for the nodes and the services.
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	p.check(err)
	p.check(chromedp.Do(p.ctx, chromedp.EmulateViewport(1000, 300)))
	p.open("/")
	p.await(`(() => {
		document.querySelectorAll("#protection, footer").forEach(e => e.remove());
		return true;
	})()`)
	p.save("overview")
}

// shoot writes pictures of a page, wide, on a phone and in the dark.
func (p *tab) shoot(path, name string) {
	p.t.Helper()
	for _, v := range []struct {
		kind  string
		width int64
		dark  string
	}{{"", 1000, "light"}, {"-wide", 1440, "light"}, {"-phone", 390, "light"}, {"-dark", 1000, "dark"}} {
		if *only != "" && !slices.Contains(strings.Split(*only, ","), name+v.kind) {
			continue
		}
		p.colourScheme(v.dark)
		p.check(chromedp.Do(p.ctx, chromedp.EmulateViewport(v.width, 300)))
		p.open(path)
		p.save(name + v.kind)
	}
}

func (p *tab) colourScheme(scheme string) {
	p.t.Helper()
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	p.check(err)
}

// save writes a picture of the current page.
func (p *tab) save(name string) { p.t.Helper(); p.write(name, chromedp.FullScreenshot(100)) }

func (p *tab) write(name string, screenshot chromedp.Action[[]byte]) {
	p.t.Helper()
	picture, err := chromedp.Run(p.ctx, screenshot)
	p.check(err)
	if forManual := *only != ""; forManual { // Under the race detector, this takes many seconds per picture.
		picture, err = fewColours(picture)
		p.check(err)
	}
	p.check(os.WriteFile(filepath.Join(*shots, name+".png"), picture, 0o644))
}

// fewColours is a picture with its 256 most frequent colours, of which none is like another:
// a page has few, and a third of the bytes is left.
func fewColours(from []byte) ([]byte, error) {
	full, err := png.Decode(bytes.NewReader(from))
	if err != nil {
		return nil, err
	}
	count := map[color.Color]int{}
	for y := range full.Bounds().Dy() {
		for x := range full.Bounds().Dx() {
			count[full.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return count[b] - count[a] })
	var kept color.Palette
	for _, c := range colours {
		if len(kept) < 256 && (len(kept) == 0 || !alike(c, kept.Convert(c))) {
			kept = append(kept, c)
		}
	}
	few := image.NewPaletted(full.Bounds(), kept)
	draw.Draw(few, few.Bounds(), full, full.Bounds().Min, draw.Src)
	var b bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&b, few)
	return b.Bytes(), err
}

// alike reports whether nobody sees the difference.
func alike(a, b color.Color) bool {
	r, g, u, _ := a.RGBA()
	r2, g2, u2, _ := b.RGBA()
	far := func(a, b uint32) int { return max(int(a)-int(b), int(b)-int(a)) >> 8 }
	return far(r, r2)+far(g, g2)+far(u, u2) < 12
}

// The pictures of the documentation are part of each clone and each package.
func TestPicturesAreSmall(t *testing.T) {
	files, err := filepath.Glob("../../../docs/pictures/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("the documentation has no pictures: %v", err)
	}
	var size int64
	for _, f := range files {
		at, err := os.Stat(f)
		if err != nil {
			t.Fatal(err)
		}
		size += at.Size()
	}
	if size > 600e3 {
		t.Errorf("%d pictures have %d bytes", len(files), size)
	}
}
