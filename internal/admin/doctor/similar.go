package doctor

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// minSeries is the minimum number of similar findings that are condensed into a Series.
const minSeries = 4

// Series is a finding together with the similar findings about other nodes, devices or VMs.
type Series struct {
	cluster.Finding
	// Others has one entry per similar finding. An entry lists the words in which that finding differs from
	// the embedded Finding, followed by its nodes if it concerns different nodes.
	Others []string
}

// Condense turns each group of at least minSeries similar findings in the result of Merge into one Series.
// Every other finding becomes a Series without Others. The series are in the order of their first findings.
func Condense(merged []cluster.Finding) (all []Series) {
	texts, commands := make([][]string, len(merged)), make([][]string, len(merged))
	for i, f := range merged {
		texts[i], commands[i] = strings.Fields(f.Text), strings.Fields(f.Command)
	}
	shown := make([]bool, len(merged))
	for i, first := range merged {
		if shown[i] {
			continue
		}
		var members []int
		var others []string
		for j := i + 1; j < len(merged); j++ {
			f := merged[j]
			if shown[j] || f.Severity != first.Severity || f.Check != first.Check {
				continue
			}
			words, alike := differences(texts[i], texts[j], min(3, len(texts[i])/4))
			inCommand, sameRemedy := differences(commands[i], commands[j], len(words))
			unexplained := slices.ContainsFunc(inCommand, func(w string) bool { return !slices.Contains(words, w) })
			if !alike || !sameRemedy || unexplained {
				continue
			}
			text := strings.Join(words, " ")
			if f.Node != first.Node {
				text += " on " + cmp.Or(f.Node, "all nodes")
			}
			members, others = append(members, j), append(others, text)
		}
		if 1+len(members) < minSeries {
			members, others = nil, nil
		}
		for _, j := range members {
			shown[j] = true
		}
		all = append(all, Series{first, others})
	}
	return all
}

// differences returns the words of b that differ from those of a, without punctuation or duplicates. It
// reports false if the lengths differ or the result would have more than limit words.
func differences(a, b []string, limit int) (words []string, ok bool) {
	if len(a) != len(b) {
		return nil, false
	}
	for i := range b {
		if a[i] == b[i] {
			continue
		}
		if word := strings.Trim(b[i], `"'():;,`); !slices.Contains(words, word) {
			words = append(words, word)
		}
		if len(words) > limit {
			return nil, false
		}
	}
	return words, true
}
