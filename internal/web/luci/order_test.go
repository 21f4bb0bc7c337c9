package luci

import (
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// rowsOf returns the VMs in the rows of a page.
func rowsOf(page string) string {
	var names []string
	for _, m := range regexp.MustCompile(`<tr id="vm:([^"]*)"`).FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return strings.Join(names, " ")
}

func TestNaturalOrder(t *testing.T) {
	want := []string{"", "-", "2", "10", "db", "db-1", "db0", "db02", "db2", "db2a", "DB3", "db19", "db19.2", "db19.10", "db99999999999999999999", "db100000000000000000000", "dba", "Web", "web"}
	for i, a := range want {
		for j, b := range want {
			if got := compareNatural(a, b); (got < 0) != (i < j) || (got == 0) != (i == j) {
				t.Errorf("compareNatural(%q, %q) = %d", a, b, got)
			}
		}
	}
}

func TestVMsSortByEachColumn(t *testing.T) {
	l := start(t)
	st := healthyPicture().Status
	st.Members[0].Name, st.Members[1].Name = "n10", "n9"
	st.Services = []cluster.Service{
		{Name: "vm:db19", State: cluster.Started, Owner: 1, Size: cluster.Size{Memory: 512, CPUs: 16}},
		{Name: "vm:y", State: cluster.Started, Owner: 1, Size: cluster.Size{Memory: 10 << 10, CPUs: 20}},
		{Name: "vm:x", State: cluster.Stopping, Owner: 1, Size: cluster.Size{Memory: 1 << 10, CPUs: 2}},
		{Name: "vm:db2", State: cluster.Started, Owner: 2, Size: cluster.Size{Memory: 2 << 10, CPUs: 4}},
		{Name: "vm:off", State: cluster.Disabled, Size: cluster.Size{Memory: 4 << 10, CPUs: 1}}}
	l.setStatus(t, st)
	b := l.as(t, "operate")
	waitFor(t, func() bool { _, page := b.get("/vms"); return strings.Contains(page, "50% of 2 vCPUs") })
	sorted := regexp.MustCompile(`aria-sort="(\w+)"><a href="([^"]*)"[^>]*>(\w+)`)
	for query, want := range map[string][2]string{
		"":                            {"Name ascending", "db2 db19 off x y"},
		"sort=unknown&order=sideways": {"Name ascending", "db2 db19 off x y"},
		"sort=name&order=descending":  {"Name descending", "y x off db19 db2"},
		"sort=state":                  {"State ascending", "off db2 db19 y x"},
		"sort=node":                   {"Node ascending", "off db2 db19 x y"},
		"sort=cpu":                    {"CPU descending", "x y db19 db2 off"},
		"sort=memory":                 {"Memory descending", "y off db2 x db19"},
		"sort=memory&order=ascending": {"Memory ascending", "db19 x db2 off y"},
		"sort=cpu&filter=db":          {"CPU descending", "db19 db2"},
	} {
		_, page := b.get("/vms?" + query)
		heads := sorted.FindAllStringSubmatch(page, -1)
		if len(heads) != 1 || heads[0][3]+" "+heads[0][1] != want[0] || rowsOf(page) != want[1] {
			t.Fatalf("%q sorts by %q: %s; want %q", query, heads, rowsOf(page), want)
		}
		_, reversed := b.get(html.UnescapeString(heads[0][2]))
		if h := sorted.FindStringSubmatch(reversed); h[3] != heads[0][3] || h[1] == heads[0][1] || len(rowsOf(reversed)) != len(want[1]) {
			t.Errorf("%q: the head leads to %q: %s; want the same rows in the other direction", query, h, rowsOf(reversed))
		}
		all := links(page)
		if _, selected := b.get(all[slices.IndexFunc(all, func(to string) bool { return strings.Contains(to, "select=all") })]); rowsOf(selected) != want[1] {
			t.Errorf("%q: Select all leads to %s; want %s", query, rowsOf(selected), want[1])
		}
	}
}

func TestVMsSortByUsedMemory(t *testing.T) {
	line := func(name string, used, size cluster.MiB) guestLine {
		return guestLine{Name: name, Use: useOf(cluster.Load{Memory: used}, true, cluster.Size{Memory: size, CPUs: 1}, "vCPU")}
	}
	lines := []guestLine{line("large", 900, 8192), line("full", 2048, 2048)}
	if orderOf("memory", "").sort(lines); lines[0].Name != "full" {
		t.Errorf("the first row is %+v; want the VM that uses most", lines[0])
	}
}
