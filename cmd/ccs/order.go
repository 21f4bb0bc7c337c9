package main

import (
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// dictionary inserts names into an emulated 64-bit Python 2 dict, and returns them in its iteration
// order. RHCS printed lists in that order, and scripts that parse them depend on
// it (docs/dev/rhcs/ccs.md, "Lists and their order").
func dictionary(names []string) []string {
	names = once(names)
	slots := make([]string, 8)
	used := make([]bool, len(slots))
	insert := func(name string) {
		mask := uint64(len(slots) - 1)
		hash := hashOf(name)
		i := hash
		for perturb := hash; used[i&mask]; perturb >>= 5 {
			i = 5*i + perturb + 1
		}
		slots[i&mask], used[i&mask] = name, true
	}
	for n, name := range names {
		insert(name)
		if 3*(n+1) < 2*len(slots) {
			continue
		}
		old := inOrder(slots, used)
		size := 8
		for size <= 4*(n+1) {
			size *= 2
		}
		slots, used = make([]string, size), make([]bool, size)
		for _, name := range old {
			insert(name)
		}
	}
	return inOrder(slots, used)
}

// once returns names without duplicates, keeping each first occurrence.
func once(names []string) []string {
	var all []string
	for _, name := range names {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

func inOrder(slots []string, used []bool) []string {
	var names []string
	for i, name := range slots {
		if used[i] {
			names = append(names, name)
		}
	}
	return names
}

// hashOf returns Python 2's unseeded hash of a string.
func hashOf(s string) uint64 {
	if s == "" {
		return 0
	}
	x := uint64(s[0]) << 7
	for _, c := range []byte(s) {
		x = x*1000003 ^ uint64(c)
	}
	if x ^= uint64(len(s)); x == ^uint64(0) {
		x--
	}
	return x
}

// attrs formats the attributes of e for a list. The name attribute comes first if withName is set, and is
// omitted otherwise.
func attrs(e *etree.Element, withName bool) string {
	var keys []string
	for _, a := range sorted(e) {
		keys = append(keys, a.FullKey())
	}
	var shown []string
	if name, ok := lookup(e, "name"); ok && withName {
		shown = append(shown, "name="+name)
	}
	for _, key := range dictionary(keys) {
		if key != "name" {
			shown = append(shown, key+"="+get(e, key))
		}
	}
	return strings.Join(shown, ", ")
}
