package main

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// clusterMIB is the root of REDHAT-CLUSTER-MIB (docs/dev/rhcs/monitoring.md, "SNMP of RHCS").
const clusterMIB = ".1.3.6.1.4.1.2312.8"

// A status from cmand is cached for walkTime, because an SNMP walk requests each value separately. While
// a walk continues, the status is kept for up to longestWalk, so that no table changes its length during
// the walk.
const (
	walkTime    = 2 * time.Second
	longestWalk = 5 * time.Minute
)

// object is one value of the MIB.
type object struct {
	id    []uint64
	kind  string // the SNMP type: "integer" or "string"
	value any
}

// snmp answers snmpd's pass_persist requests (snmpd.conf(5)) until the input ends.
func (c *command) snmp(ctx context.Context) int {
	var objects []object // sorted by OID
	var asked time.Time
	var last []uint64 // OID of the most recently returned object
	lines := bufio.NewScanner(c.stdin)
	line := func() string { lines.Scan(); return strings.TrimSpace(lines.Text()) }
	for {
		switch word := line(); word {
		case "":
			return 0
		case "PING":
			fmt.Fprintln(c.stdout, "PONG")
		case "set":
			line() // discard the OID
			line() // discard the value
			fmt.Fprintln(c.stdout, "not-writable")
		case "get", "getnext":
			id, serves := parseOID(line()), walkTime
			if word == "getnext" && slices.Equal(id, last) {
				serves = longestWalk
			}
			if asked.IsZero() || c.now().Sub(asked) > serves {
				objects, asked = c.objects(ctx), c.now()
			}
			i, found := slices.BinarySearchFunc(objects, id, func(o object, id []uint64) int { return slices.Compare(o.id, id) })
			if word == "getnext" && found {
				i++
			}
			if i == len(objects) || word == "get" && !found {
				fmt.Fprintln(c.stdout, "NONE")
				continue
			}
			last = objects[i].id
			fmt.Fprintf(c.stdout, "%s\n%s\n%v\n", formatOID(last), objects[i].kind, objects[i].value)
		default:
			fmt.Fprintln(c.stdout, "NONE")
		}
	}
}

// objects queries cmand and returns the MIB's values. If cmand does not respond, the values describe a
// stopped cluster.
func (c *command) objects(ctx context.Context) []object {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	client := wire.New("")
	st, err := client.Status(ctx)
	votes := cluster.VoteTable{}
	if err == nil {
		votes, err = client.Membership(ctx)
	}
	return mib(st, votes, err != nil)
}

// mib returns all values of the MIB, sorted by OID.
func mib(st cluster.Status, votes cluster.VoteTable, stopped bool) []object {
	var all []object
	add := func(id string, value any) {
		kind := "integer"
		if text, ok := value.(string); ok {
			kind, value = "string", strings.Map(printable, text)
		}
		all = append(all, object{parseOID(clusterMIB + id), kind, value})
	}
	var nodes, available, missing, services, running, ended, failed []string
	on := map[cluster.NodeID][]string{} // names of the running services, by owner
	for _, s := range st.Services {
		name := strings.TrimPrefix(s.Name, "service:")
		code, text, owner := 1, "stopped", ""
		switch {
		case s.State == cluster.Failed:
			code, text, failed = 2, "failed", append(failed, name)
		case s.State == cluster.Started || s.State == cluster.Migrating:
			code, text, running = 0, "running", append(running, name)
			owner = st.NodeName(s.Owner, "unknown")
			on[s.Owner] = append(on[s.Owner], name)
		default:
			ended = append(ended, name)
		}
		mode := "automatic"
		if s.Manual {
			mode = "manual"
		}
		services = append(services, name)
		for i, value := range []any{name, code, text, mode, owner} {
			add(fmt.Sprintf(".3.2.1.%d%s", i+1, index(name)), value)
		}
	}
	for _, m := range st.Members {
		if m.QuorumDevice {
			continue
		}
		code, text := 0, "Participating in cluster"
		switch {
		case !m.Online:
			code, text = 2, "Not running"
		case !m.Manager:
			code, text = 1, "Running, but not participating in cluster"
		}
		if nodes = append(nodes, m.Name); code == 0 {
			available = append(available, m.Name)
		} else {
			missing = append(missing, m.Name)
		}
		for i, value := range []any{m.Name, code, text, len(on[m.ID]), list(on[m.ID])} {
			add(fmt.Sprintf(".3.1.1.%d%s", i+1, index(m.Name)), value)
		}
	}
	quorate := 0
	if st.Quorate {
		quorate = 1
	}
	code, message := state(stopped, st.Quorate, failed, missing, ended)
	add(".1.1.0", 1)
	for i, value := range []any{st.Cluster.Name, code, message, votes.Quorum, votes.Total, quorate, len(nodes), list(nodes), len(available), list(available),
		len(missing), list(missing), len(services), list(services), len(running), list(running), len(ended), list(ended), len(failed), list(failed)} {
		add(fmt.Sprintf(".2.%d.0", i+1), value)
	}
	slices.SortFunc(all, func(a, b object) int { return slices.Compare(a.id, b.id) })
	return all
}

// state returns the cluster's status code and its description. It reports only the worst condition,
// because existing monitoring checks expect a single code.
func state(stopped, quorate bool, failed, missing, ended []string) (int, string) {
	switch {
	case stopped:
		return 32, "Cluster stopped"
	case !quorate:
		return 16, "Not quorate"
	case len(failed) > 0:
		return 2, "Some services failed"
	case len(missing) > 0:
		return 8, "Some nodes unavailable"
	case len(ended) > 0:
		return 4, "Some services not running"
	}
	return 1, "All services and nodes functional"
}

// longestLine is slightly less than the longest line that snmpd reads, in bytes.
const longestLine = 4000

// list joins as many names as fit into one line for snmpd. A separate MIB object gives the full count.
func list(names []string) string {
	text := strings.Join(names, ", ")
	if len(text) > longestLine {
		text = text[:max(0, strings.LastIndex(text[:longestLine], ", "))]
	}
	return text
}

// index encodes a name as an OID suffix: its length, followed by its bytes.
func index(name string) string {
	id := "." + strconv.Itoa(len(name))
	for _, b := range []byte(name) {
		id += "." + strconv.Itoa(int(b))
	}
	return id
}

// parseOID parses an OID such as `.1.3.6`. It stops at the first component that is not a number.
func parseOID(text string) []uint64 {
	var id []uint64
	for word := range strings.SplitSeq(strings.Trim(text, "."), ".") {
		n, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			break
		}
		id = append(id, n)
	}
	return id
}

func formatOID(id []uint64) string {
	text := ""
	for _, n := range id {
		text += "." + strconv.FormatUint(n, 10)
	}
	return text
}

// printable replaces a control character with '?', because snmpd reads one value per line.
func printable(c rune) rune {
	if unicode.IsControl(c) {
		return '?'
	}
	return c
}
