package resource

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"fangnetz/internal/model/conf"
)

// keyed is a second, naive version of Ordered: siblings sorted by what the
// reference's table says of each (docs/dev/rhcs/services.md, "Order").
func keyed(p *TreeNode, order Order) []*TreeNode {
	type entry struct {
		node *TreeNode
		key  []int
	}
	var all []entry
	for i, c := range p.Children {
		list := slices.IndexFunc(p.Resource.Type.Children, func(r ChildType) bool { return r.Type == c.Resource.Type.Name })
		level, levelled := 0, false
		if list >= 0 {
			rule := p.Resource.Type.Children[list]
			levelled = rule.Start+rule.Stop > 0
			level = rule.Start
			if order == Down {
				level = rule.Stop
			}
		}
		switch {
		case levelled && level == 0:
		case levelled && order == Down:
			all = append(all, entry{c, []int{1, level, list, -i}})
		case levelled:
			all = append(all, entry{c, []int{1, level, list, i}})
		case order == Up, order == Partial && len(p.Resource.Type.Children) == 0:
			all = append(all, entry{c, []int{2, i}})
		default:
			all = append(all, entry{c, []int{0, -i}})
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return slices.Compare(a.key, b.key) })
	var nodes []*TreeNode
	for _, e := range all {
		nodes = append(nodes, e.node)
	}
	return nodes
}

// corpus returns the files of testdata/conf, and those from the field if
// FANGNETZ_CORPUS names a directory of them.
func corpus(t *testing.T) []string {
	t.Helper()
	patterns := []string{"../../../testdata/conf/*.conf", "../../../testdata/conf/*/*.conf"}
	if dir := os.Getenv("FANGNETZ_CORPUS"); dir != "" {
		patterns = append(patterns, filepath.Join(dir, "conf", "*.conf"))
	}
	var files []string
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no files match %s: %v", pattern, err)
		}
		files = append(files, found...)
	}
	return files
}

// Whole files give an order that follows the rules, and all that starts stops.
func TestOrderOverTheCorpus(t *testing.T) {
	agents, groups, uses := shippedTypes(t), 0, 0
	for _, file := range corpus(t) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		draft, err := conf.Edit(file, text)
		if err != nil {
			continue // malformed
		}
		for _, strict := range []bool{false, true} {
			tree := Reader{Agents: agents, Strict: strict}.Read(draft.Root())
			groups += len(tree.Groups)
			for _, g := range tree.Groups {
				uses += checkOrder(t, file, g)
			}
		}
	}
	if groups < 24 || uses < 70 {
		t.Errorf("only %d groups with %d places were read", groups, uses)
	}
}

// checkOrder compares both versions for a place and all below it, and counts
// them.
func checkOrder(t *testing.T, file string, p *TreeNode) int {
	for _, order := range []Order{Up, Down, Partial} {
		got, want := p.Ordered(order), keyed(p, order)
		if !slices.Equal(got, want) {
			t.Errorf("%s: order %d of %s is %s; want %s", file, order, p.Path(), shape(got), shape(want))
		}
		if len(got) != len(p.Children) {
			t.Errorf("%s: order %d of %s leaves out some of %s", file, order, p.Path(), shape(p.Children))
		}
	}
	n := 1
	for _, c := range p.Children {
		n += checkOrder(t, file, c)
	}
	return n
}

// A type with a level for one way only is left out of the other.
func TestHalfALevel(t *testing.T) {
	up, down, both := &Type{Name: "up"}, &Type{Name: "down"}, &Type{Name: "both"}
	parent := &TreeNode{Resource: &Resource{Type: &Type{Children: []ChildType{{Type: "both", Start: 2, Stop: 2}, {Type: "up", Start: 1}, {Type: "down", Stop: 1}}}}}
	for _, typ := range []*Type{both, up, down} {
		parent.Children = append(parent.Children, &TreeNode{Resource: &Resource{Type: typ}, Parent: parent})
	}
	for order, want := range map[Order]string{Up: "up: both:", Down: "down: both:"} {
		if got := shape(parent.Ordered(order)); got != want {
			t.Errorf("order %d: %s; want %s", order, got, want)
		}
	}
}
