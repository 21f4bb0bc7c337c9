package confcheck

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// BenchmarkCheck is ccs_tool check on a cluster of 16 nodes, for a file in which every VM has changed.
func BenchmarkCheck(b *testing.B) {
	for _, vms := range []int{1000, 10000} {
		b.Run(fmt.Sprint("vms=", vms), func(b *testing.B) {
			var st cluster.Status
			var text strings.Builder
			text.WriteString(`<cluster name="a" config_version="1"><clusternodes>`)
			for id := 1; id <= 16; id++ {
				fmt.Fprintf(&text, `<clusternode name="192.0.2.%d" nodeid="%[1]d"/>`, id)
			}
			text.WriteString("</clusternodes><rm>")
			for i := range vms {
				fmt.Fprintf(&text, `<vm name="vm%d" recovery="restart"/>`+"\n", i)
				st.Services = append(st.Services, cluster.Service{Name: fmt.Sprint("vm:vm", i), State: cluster.Started})
			}
			text.WriteString("</rm></cluster>")
			next := strings.NewReplacer(`version="1"`, `version="2"`, "restart", "relocate").Replace(text.String())
			h := ThisHost(b.TempDir())
			h.Resources, h.Defined = b.TempDir(), func(context.Context, string) (bool, error) { return true, nil }
			parse := func(text string) *conf.Document {
				doc, err := conf.Parse("c", []byte(text))
				if err != nil {
					b.Fatal(err)
				}
				return doc
			}
			for b.Loop() {
				if _, effects := h.Check(b.Context(), Proposal{Next: parse(next), Active: parse(text.String()), Status: &st}); len(effects) != vms {
					b.Fatalf("%d effects; want %d", len(effects), vms)
				}
			}
		})
	}
}
