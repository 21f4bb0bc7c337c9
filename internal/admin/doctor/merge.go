package doctor

import (
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Merge combines the findings that differ only in their node, and sorts the most severe first.
func Merge(findings []cluster.Finding) (merged []cluster.Finding) {
	nodes := map[cluster.Finding][]string{}
	for _, f := range findings {
		node := f.Node
		if f.Node = ""; nodes[f] == nil {
			merged = append(merged, f)
		}
		if !slices.Contains(nodes[f], node) {
			nodes[f] = append(nodes[f], node)
		}
	}
	for i, f := range merged {
		merged[i].Node = strings.Join(nodes[f], ", ")
	}
	slices.SortStableFunc(merged, worstFirst)
	return merged
}

func worstFirst(a, b cluster.Finding) int {
	order := []string{cluster.FoundError, cluster.FoundWarning, cluster.FoundAdvice}
	return slices.Index(order, a.Severity) - slices.Index(order, b.Severity)
}
