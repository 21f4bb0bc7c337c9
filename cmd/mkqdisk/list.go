package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"fangnetz/internal/host/qdisk"
)

// list prints the disks whose label matches, and reports whether there are any.
func (c command) list(match func(label string) bool, blocks bool) (found bool) {
	for _, disk := range c.scan() {
		h := disk.Header
		if !match(h.Label) {
			continue
		}
		found = true
		for _, path := range slices.Sorted(slices.Values(disk.Paths)) {
			fmt.Fprintf(c.stdout, "%s:\n", path)
		}
		field := func(name string, value any) { fmt.Fprintf(c.stdout, "\t%-21s %v\n", name+":", value) }
		field("Magic", fmt.Sprintf("%08x", uint32(qdisk.Magic)))
		field("Label", printable(h.Label))
		field("Created", ctime(h.Created))
		field("Host", printable(h.Host))
		field("Kernel Sector Size", disk.SectorSize)
		if h.SectorSize != 0 {
			field("Recorded Sector Size", h.SectorSize)
		}
		fmt.Fprintln(c.stdout)
		if blocks {
			printBlocks(c.stderr, disk.Contents)
		}
	}
	return found
}

func printBlocks(w io.Writer, c qdisk.Contents) {
	for id, b := range c.Blocks {
		switch {
		case c.Corrupt[id] != nil:
			fmt.Fprintf(w, "Error reading node ID block %d: %v\n", id, c.Corrupt[id])
		case b.State != qdisk.None:
			fmt.Fprintf(w, "Status block for node %d\n\tLast updated by node %d\n\tLast updated on %s\n\tState: %v\n\tFlags: 0000\n\tScore: %d/%d\n",
				id, b.Writer, ctime(b.Time), b.State, b.Score, b.MaxScore)
			fmt.Fprintf(w, "\tAverage Cycle speed: %.6f seconds\n\tLast Cycle speed: %.6f seconds\n\tIncarnation: %016x\n",
				b.Average.Seconds(), b.Last.Seconds(), b.Incarnation)
		}
	}
}

func ctime(seconds int64) string { return time.Unix(seconds, 0).Format(time.ANSIC) }

// printable replaces control characters with '?'. Text from a disk header is untrusted, because a VM with
// access to the disk may have written it.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, text)
}
