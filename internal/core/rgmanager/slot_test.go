package rgmanager_test

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/admin/scenario"
)

func TestConcurrentMigrationsBySize(t *testing.T) {
	for _, c := range []struct{ limit, sizes, want string }{
		{"", "1G 1G 1G 1G 1G", "abcd"},
		{"", "2G 2G 1G 1G 1G", "ab"},
		{"", "1G 2G 2G 1G 1G", "abc"},
		{"", "- - - - -", "ab"},
		{`max_migrations="2"`, "1G 1G 1G 1G 1G", "ab"},
	} {
		w := scenario.World{Check: true}
		do := func(line, input string) string {
			command, err := scenario.Parse(line)
			if err != nil {
				t.Fatal(err)
			}
			out, err := w.Do(command, input)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			return out
		}
		vms := ""
		for _, name := range "abcde" {
			vms += fmt.Sprintf(`<vm name="%c" domain="home"/>`, name)
		}
		do("cluster", `<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm `+
			c.limit+`><failoverdomains><failoverdomain name="home"><failoverdomainnode name="node1"/></failoverdomain></failoverdomains>`+vms+`</rm></cluster>`)
		for i, size := range strings.Fields(c.sizes) {
			if size != "-" {
				do(fmt.Sprintf("memory vm:%c %s", 'a'+i, size), "")
			}
		}
		do("up node1 node2", "")
		do("hold migrate", "")
		got := ""
		for _, rest := range strings.Split(do("drain node1", ""), "migrate vm:")[1:] {
			got += rest[:1]
		}
		if got != c.want {
			t.Errorf("a drain of %s with <rm %s> migrates %q at once; want %q", c.sizes, c.limit, got, c.want)
		}
	}
}
