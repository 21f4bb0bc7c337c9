package domxml

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestImagePathStaysText(t *testing.T) {
	pieces := []string{"/", "a", " ", "'", `"`, "<", "/>", "&", "&amp;", "ü"}
	for seed := range uint64(300) {
		r, path := rand.New(rand.NewPCG(seed, 0)), "/"
		for range r.IntN(10) {
			path += pieces[r.IntN(len(pieces))]
		}
		disk := ImageXML(path, "raw", seed%2 == 0, seed%3)
		status := "<domstatus><domain><devices>" + disk + "</devices></domain></domstatus>"
		if d, err := ParseDisk(disk); err != nil || d.Path() != path {
			t.Fatalf("seed %d: %q became %q, %v", seed, path, d.Path(), err)
		}
		if d, err := ParseStatus(status); err != nil || d.Disks[0].Path() != path {
			t.Fatalf("seed %d: %q became %+v, %v", seed, path, d.Disks, err)
		}
		if _, err := ParseStatus(status[:r.IntN(len(status))]); err == nil {
			t.Fatalf("seed %d: a truncated status file is accepted", seed)
		}
	}
}

func TestSplitCheckpoint(t *testing.T) {
	parts := SplitCheckpoint(`<domaincheckpoint><disks><disk name="a" checkpoint="bitmap" bitmap="first"/>
<disk name="b" checkpoint="no"/><disk name="c" checkpoint="bitmap" bitmap="second"/></disks></domaincheckpoint>`)
	got := regexp.MustCompile(`first|second|\|`).FindAllString(strings.Join(parts, "|"), -1)
	if strings.Join(got, "") != "first|second" {
		t.Errorf("%q; want one bitmap in each part", parts)
	}
}

func TestBlockJobDoesNotChangeDiskXML(t *testing.T) {
	diskXML := func(job string) string {
		d, err := Open("<domain><devices><disk>\n  <source file='/a'/>\n  " + job + "<target dev='vda'/>\n</disk></devices></domain>")
		if err != nil {
			t.Fatal(err)
		}
		return d.DiskXML(0)
	}
	if got, want := diskXML("<mirror ready='yes'><source file='/b'/></mirror>\n  "), diskXML(""); got != want {
		t.Errorf("%s; want %s", got, want)
	}
}
