package scenario

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkFailover starts a cluster of 16 nodes and fails one node, as cmand simulate does.
func BenchmarkFailover(b *testing.B) {
	for _, services := range []int{1000, 10000} {
		b.Run(fmt.Sprint("services=", services), func(b *testing.B) {
			var text strings.Builder
			text.WriteString(`<cluster name="a" config_version="1"><fencedevices><fencedevice name="d" agent="fence_x"/></fencedevices><clusternodes>`)
			var nodes []string
			for id := 1; id <= 16; id++ {
				fmt.Fprintf(&text, `<clusternode name="n%d" nodeid="%[1]d"><fence><method name="1"><device name="d"/></method></fence></clusternode>`, id)
				nodes = append(nodes, fmt.Sprint("n", id))
			}
			text.WriteString("</clusternodes><rm>")
			for i := range services {
				fmt.Fprintf(&text, `<%s name="s%d"/>`, []string{"vm", "service"}[i%2], i)
			}
			text.WriteString("</rm></cluster>")
			for b.Loop() {
				w, err := New(text.String())
				if err != nil {
					b.Fatal(err)
				}
				w.Auto = true
				for _, c := range []Command{{Verb: "up", Args: nodes}, {Verb: "down", Args: []string{"n3"}}} {
					if _, err := w.Do(c, ""); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
