package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
)

// screens returns the paths of the named files of testdata/screens, which were
// written from the documented format with invented names. If FANGNETZ_CORPUS is
// set, it adds the published ones, which are screens of real clusters.
func screens(own, published []string) []string {
	var paths []string
	for _, name := range own {
		paths = append(paths, filepath.Join("testdata", "screens", name))
	}
	if dir := os.Getenv("FANGNETZ_CORPUS"); dir != "" {
		for _, name := range published {
			paths = append(paths, filepath.Join(dir, "captures", name))
		}
	}
	return paths
}

func capture(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimRight(string(text), "\n")
}

// trimmed drops the blanks at the ends of lines, which published screens lack.
func trimmed(text string) string {
	return strings.TrimRight(regexp.MustCompile(`(?m) +$`).ReplaceAllString(text, ""), "\n")
}

var nodeLine = regexp.MustCompile(`^ *(\d+)   M +(\d+)   (\S+ \S+)  (\S+)$`)

// What cman_tool nodes of RHCS shows, read back, gives the same screen.
func TestCapturedNodes(t *testing.T) {
	own := []string{"nodes.txt", "nodes_addresses.txt"}
	published := []string{"build_cman_nodes.txt", "cfs_cman_tool_nodes_0.txt", "mizzy_cman_nodes.txt", "pgdb_cman_nodes_a.txt",
		"pkg_kmsapp_cman_nodes.txt", "pve_cman_nodes.txt"}
	for _, path := range screens(own, published) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text := capture(t, path)
			var m cluster.VoteTable
			for line := range strings.Lines(text) {
				line = strings.TrimRight(line, "\n")
				if f := nodeLine.FindStringSubmatch(line); f != nil {
					id, err := strconv.Atoi(f[1])
					seq, err2 := strconv.ParseUint(f[2], 10, 64)
					at, err3 := time.Parse(time.DateTime, f[3])
					if err != nil || err2 != nil || err3 != nil {
						t.Fatal(err, err2, err3)
					}
					m.Nodes = append(m.Nodes, cluster.Voter{Name: f[4], ID: cluster.NodeID(id), Online: true, Incarnation: seq, Joined: at.Unix()})
				} else if _, list, ok := strings.Cut(line, "       Addresses: "); ok {
					m.Nodes[len(m.Nodes)-1].Addresses = strings.Fields(list)
				}
			}
			var b bytes.Buffer
			renderNodes(&b, m, true, func(cluster.Voter) {}, time.UTC)
			if diff := cmp.Diff(text, trimmed(b.String())); diff != "" || len(m.Nodes) == 0 {
				t.Errorf("differs (-captured +ours):\n%s", diff)
			}
		})
	}
}

// The same of cman_tool status, for the clusters without a quorum disk.
func TestCapturedStatus(t *testing.T) {
	own := []string{"status_quorate.txt", "status_inquorate.txt", "status_release2.txt"}
	published := []string{"pcs_cman_status_01_quorate.txt", "pcs_cman_status_02_inquorate.txt", "pve_cman_status.txt", "build_cman_status.txt"}
	for _, path := range screens(own, published) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text := trimmed(capture(t, path))
			value := map[string]string{}
			for line := range strings.Lines(text) {
				key, v, ok := strings.Cut(strings.TrimRight(line, "\n"), ":")
				if !ok {
					t.Fatalf("line %q", line)
				}
				value[key] = strings.TrimSpace(v)
			}
			number := func(key string) int {
				n, _ := strconv.Atoi(value[key]) // those with text are put in below
				return n
			}
			words := strings.Fields(value["Quorum"])
			quorum, err := strconv.Atoi(words[0])
			if err != nil {
				t.Fatal(err)
			}
			m := cluster.VoteTable{
				Cluster: cluster.Info{Name: value["Cluster Name"], ID: uint32(number("Cluster Id")), Generation: uint64(number("Cluster Generation")),
					ConfigVersion: number("Config Version")},
				Local: cluster.NodeID(number("Node ID")), Quorate: len(words) == 1, Expected: number("Expected votes"), Total: number("Total votes"),
				Quorum: quorum, Groups: strings.Fields(value["Multicast addresses"]),
				Nodes: []cluster.Voter{{Name: value["Node name"], ID: cluster.NodeID(number("Node ID")), Online: true, Votes: 1,
					Addresses: strings.Fields(value["Node addresses"])}},
			}
			for id := 100; len(m.Nodes) < number("Nodes"); id++ {
				m.Nodes = append(m.Nodes, cluster.Voter{ID: cluster.NodeID(id), Online: true})
			}
			f := compatOf(cluster.Release318)
			if value["Version"] == "6.1.0" {
				f = compatOf(cluster.Release2)
			}
			var b bytes.Buffer
			renderStatus(&b, m, f)
			// Ours has another number of subsystems, and no state that a merge would spoil.
			want := regexp.MustCompile(`(?m)^Active subsystems: \d+$`).ReplaceAllString(text, "Active subsystems: 3")
			want = strings.Replace(want, "Flags: Dirty", "Flags:", 1)
			if diff := cmp.Diff(want, trimmed(b.String())); diff != "" {
				t.Errorf("differs (-captured +ours):\n%s", diff)
			}
		})
	}
}
