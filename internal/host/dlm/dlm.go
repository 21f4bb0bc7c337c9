// Package dlm lists this node's DLM (distributed lock manager) lockspaces by running dlm_tool.
package dlm

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// Lockspace is one entry in the output of dlm_tool ls.
type Lockspace struct {
	Name, ID      string
	Members       []string // node IDs
	AwaitsFencing bool
}

// List returns the output of dlm_tool ls. It is empty if this node runs no DLM.
func List(ctx context.Context, st cluster.Status) string {
	if !slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Local && m.Storage != nil && m.Storage.DLM }) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, cmd := proc.Head(1<<20), exec.Command("dlm_tool", "ls")
	cmd.Stdout = out
	_ = proc.Run(ctx, cmd) // as in RHCS, the output is empty if dlm_controld does not respond
	return out.String()
}

// Parse reads the output of dlm_tool ls.
func Parse(list string) (spaces []Lockspace) {
	current := &Lockspace{}
	for line := range strings.Lines(list) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case f[0] == "name":
			spaces = append(spaces, Lockspace{Name: f[1]})
			current = &spaces[len(spaces)-1]
		case f[0] == "id":
			current.ID = strings.TrimPrefix(f[1], "0x")
		case f[0] == "members":
			current.Members = f[1:]
		case f[0] == "new" && f[1] == "status":
			current.AwaitsFencing = slices.Contains(f, "fencing")
		}
	}
	return spaces
}

// GroupTable formats the fence domain and the lockspaces like group_tool of RHEL 5
// (docs/dev/rhcs/cman.md, "cman_tool services").
func GroupTable(domain cluster.FenceDomain, list string) string {
	fence := Lockspace{Name: "default", ID: "00010001", AwaitsFencing: len(domain.Victims) > 0}
	for _, id := range domain.Members {
		fence.Members = append(fence.Members, id.String())
	}
	spaces, width := Parse(list), len(fence.Name)
	for _, s := range spaces {
		width = max(width, len(s.Name))
	}
	line := func(kind, level, name, id, state string) string {
		return fmt.Sprintf("%-16s %-5s %-*s %-8s %-12s\n", kind, level, width+1, name, id, state)
	}
	group := func(kind, level string, s Lockspace, waitState string) string {
		state := "none"
		if s.AwaitsFencing {
			state = waitState
		}
		return line(kind, level, s.Name, s.ID, state) + fmt.Sprintln(s.Members)
	}
	table := line("type", "level", "name", "id", "state") + group("fence", "0", fence, "FAIL_START_WAIT")
	for _, s := range spaces {
		table += group("dlm", "1", s, "FAIL_ALL_STOPPED")
	}
	return table
}
