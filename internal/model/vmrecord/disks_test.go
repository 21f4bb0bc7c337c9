package vmrecord

import (
	"strings"
	"testing"

	"fangnetz/internal/model/domxml"
)

// domainWith builds a domain from disks such as "vda=/overlay,/base".
func domainWith(t *testing.T, disks string) *domxml.Document {
	text := ""
	for disk := range strings.FieldsSeq(disks) {
		target, chain, _ := strings.Cut(disk, "=")
		text += "<disk><target dev='" + target + "'/>"
		if target == "readonly" {
			text += "<readonly/>"
		}
		images := strings.Split(chain, ",")
		for _, image := range images {
			text += "<source file='" + image + "'/><backingStore>"
		}
		text += strings.Repeat("</backingStore>", len(images)) + "</disk>"
	}
	domain, err := domxml.Open("<domain><devices>" + text + "</devices></domain>")
	if err != nil {
		t.Fatal(err)
	}
	return domain
}

func TestDisksAtNextStart(t *testing.T) {
	for name, tt := range map[string]struct {
		history    []string // "running disks | definition", oldest first
		definition string   // at the next start
		want       string
	}{
		"snapshot that the file lacks":    {[]string{"vda=/o,/b | vda=/b"}, "vda=/b", "/o"},
		"commit that the file lacks":      {[]string{"vda=/o,/b | vda=/o", "vda=/b | vda=/o"}, "vda=/o", "/b"},
		"snapshot and commit":             {[]string{"vda=/o,/b | vda=/b", "vda=/b | vda=/b"}, "vda=/b", "/b"},
		"two block copies":                {[]string{"vda=/a | vda=/a", "vda=/b | vda=/a", "vda=/c | vda=/a"}, "vda=/a", "/c"},
		"edit waits for the next start":   {[]string{"vda=/a | vda=/a", "vda=/a | vda=/new"}, "vda=/new", "/new"},
		"hot-plugged disk stays":          {[]string{"vda=/a vdb=/d | vda=/a", "vda=/a vdb=/d | vda=/a"}, "vda=/a", "/a /d"},
		"hot-plugged disk added later":    {[]string{"vda=/a vdb=/d | vda=/a"}, "vda=/a vdc=/d", "/a /d"},
		"disk removed from definition":    {[]string{"vda=/a vdb=/d | vda=/a vdb=/d", "vda=/a vdb=/d | vda=/a"}, "vda=/a", "/a"},
		"old definition":                  {[]string{"vda=/o2,/o1,/b | vda=/o2"}, "vda=//b", "refused"},
		"backing file on another target":  {[]string{"vda=/o,/b | vda=/o"}, "sda=/b", "refused"},
		"backing file attached read-only": {[]string{"vda=/o,/b | vda=/o"}, "vda=/o readonly=/b", "/o"},
	} {
		var disks []Disk
		for _, step := range tt.history {
			live, configured, _ := strings.Cut(step, "|")
			disks = RunningDisks(domainWith(t, live), domainWith(t, configured), disks)
		}
		domain := domainWith(t, tt.definition)
		_, err := ApplyDisks(domain, disks, func(image string) string { return image })
		var images []string
		for _, e := range domain.Disks {
			if e.Durable() {
				images = append(images, e.Image())
			}
		}
		if err != nil {
			images = []string{"refused"}
		}
		if got := strings.Join(images, " "); got != tt.want {
			t.Errorf("%s: %s (%v); want %s", name, got, err, tt.want)
		}
	}
}
