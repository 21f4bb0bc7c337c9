package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/wiretest"
)

// setupCluster is cmand on n1, with n2 and n3 as directories (see directoryNodes). It records the steps.
type setupCluster struct {
	wire.Backend
	text    string
	members []cluster.Member
	fencing []cluster.Fencing
	vm      cluster.Service
	fails   string // a step

	mu    sync.Mutex // an interrupted request overlaps the next one
	steps []string
	key   keyChanges
}

func (s *setupCluster) step(name string) (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps, name)
	return name != s.fails
}

func (s *setupCluster) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Local: 1, Quorate: true, Members: slices.Clone(s.members), Fencing: s.fencing, Services: []cluster.Service{s.vm}}, nil
}

func (s *setupCluster) Membership(context.Context) (cluster.VoteTable, error) {
	table := cluster.VoteTable{Quorum: 2}
	for _, m := range s.members {
		if table.Nodes = append(table.Nodes, cluster.Voter{ID: m.ID, Online: m.Online, Votes: 1}); m.Online {
			table.Total++
		}
	}
	return table, nil
}

func (s *setupCluster) Config(context.Context, int) (wire.ConfigText, error) {
	return wire.ConfigText{Version: versionOf(s.text), Text: []byte(s.text)}, nil
}

func versionOf(text string) int {
	_, rest, _ := strings.Cut(text, `config_version="`)
	return conf.Atoi(rest)
}

func (s *setupCluster) Check(context.Context, []byte) (wire.CheckAnswer, error) {
	return wire.CheckAnswer{}, nil
}

func (s *setupCluster) SyncRecord(context.Context, string) (wire.Answer, error) {
	return wire.Answer{}, nil
}

func (s *setupCluster) Act(_ context.Context, a wire.Action) (wire.Answer, error) {
	if !a.DryRun && !s.step(string(a.Verb)) {
		return wire.Answer{Result: cluster.Failure}, nil
	}
	if a.Verb == cluster.Freeze {
		s.vm.Flags |= cluster.Frozen
	}
	return wire.Answer{}, nil
}

func (s *setupCluster) Update(_ context.Context, base, _ string, text []byte) (wire.UpdateAnswer, error) {
	if version, err := strconv.Atoi(base); err == nil && version != versionOf(s.text) {
		return wire.UpdateAnswer{Problem: "the text is based on version " + base}, nil
	}
	if !s.step("update") {
		return wire.UpdateAnswer{Problem: "disk full"}, nil
	}
	s.text = string(text)
	return wire.UpdateAnswer{}, nil
}

func newSetupCluster(t *testing.T) (*setupCluster, func(line string) (int, string)) {
	text := strings.Replace(threeNodes, "</cluster>", `<rm><vm name="web"/></rm></cluster>`, 1)
	s := &setupCluster{text: text, vm: cluster.Service{Name: "vm:web", State: cluster.Started, Owner: 2},
		members: []cluster.Member{{ID: 1, Name: "n1", Online: true}, {ID: 2, Name: "n2", Online: true}, {ID: 3, Name: "n3", Online: true}}}
	directoryNodes(t, map[string]string{"n3/cluster.conf": text, "n3/authkey": "k", "n3/state/records/vm:web/current": "secret", "run/authkey": "k",
		"n3/cluster.conf.example": "example", "n1/state/intent.json": `{"Format":1,"Cluster":"a"}`})
	down := wire.New("none")
	wiretest.Serve(t, s, true)
	return s, func(line string) (int, string) {
		var out strings.Builder
		c := &command{stdout: &out, stderr: &out, runDir: "run"}
		c.host = func(_ context.Context, name string) (host, error) {
			name = strings.Replace(name, "localhost", "n1", 1)
			if content(name+"/up") == "" {
				return nil, &unreachable{errors.New("no answer")}
			}
			h := here(name + "/cluster.conf")
			local := h.shell
			if h.name, h.stateDir = name, name+"/state"; name != "n1" {
				h.client = down
			}
			h.shell = func(ctx context.Context, script, stdin string) (string, error) {
				switch {
				case strings.Contains(script, "systemctl start") && s.step("start "+name):
					s.members[name[1]-'1'].Online = true
				case strings.Contains(script, "systemctl") && s.step("stop "+name):
					s.members[name[1]-'1'].Online = false
				case strings.Contains(script, undefineScript): // the host has no definitions
				case strings.Contains(script, "virsh") || strings.Contains(script, "systemctl"):
					return "", errors.New("exit status 1")
				default:
					return local(ctx, `HOME=$PWD/`+name+"; uname() { echo host-"+name+"; }; "+script, stdin)
				}
				return "", nil
			}
			return h, nil
		}
		return c.run(t.Context(), strings.Fields(line)), out.String()
	}
}

func TestRetireNode(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare        func(s *setupCluster)
		node           string
		steps, message string
		status         int
	}{
		"member":              {nil, "n3", "drain,stop n3,update,stop n3", "Erased", 0},
		"own node":            {nil, "n1", "", "on another node", 1},
		"typing error":        {nil, "n4", "", "not in cluster.conf", 1},
		"quorum needs it":     {func(s *setupCluster) { s.members[1].Online = false }, "n3", "", "1 of the 2 votes", 1},
		"drain fails":         {func(s *setupCluster) { s.fails = "drain" }, "n3", "drain,undrain", "cannot drain", 1},
		"update is refused":   {func(s *setupCluster) { s.fails = "update" }, "N3", "drain,stop n3,update,start n3,undrain", "disk full", 1},
		"frozen service left": {func(s *setupCluster) { s.members[2].LeftRunning = []string{"service:db"} }, "n3", "", "service:db may still run", 1},
		"member lacks SSH":    {func(*setupCluster) { os.Remove("n3/up") }, "n3", "", "cannot reach n3", 1},
		"dead":                {func(s *setupCluster) { s.members[2].Online = false; os.Remove("n3/up") }, "n3", "update", "still has the cluster's key", 0},
		"not fenced": {func(s *setupCluster) { s.members[2].Online, s.fencing = false, []cluster.Fencing{{Node: 3}} },
			"n3", "", "fence_ack_manual n3", 1},
		"node of another cluster": {func(s *setupCluster) { s.text = strings.NewReplacer(`"a"`, `"b"`, "n3", "n9").Replace(s.text) },
			"n3", "", "nothing was erased", 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, ccs := newSetupCluster(t)
			if tc.prepare != nil {
				tc.prepare(s)
			}
			status, out := ccs("--retirenode " + tc.node)
			if steps := strings.Join(s.steps, ","); status != tc.status || steps != tc.steps || !strings.Contains(out, tc.message) {
				t.Errorf("steps %q, exit status %d; want %q, %d, %q:\n%s", steps, status, tc.steps, tc.status, tc.message, out)
			}
			for _, file := range []string{"n3/cluster.conf", "n3/authkey", "n3/state/records/vm:web/current", "run/authkey"} {
				if erased := content(file) == ""; erased != (tc.message == "Erased") {
					t.Errorf("%s is erased: %v", file, erased)
				}
			}
			if content("n3/cluster.conf.example") == "" {
				t.Error("the package's example file is erased")
			}
		})
	}
}

// A node that was dead at its removal starts cmand when it boots.
func TestOnlyAQuorateFormerNodeIsNotErased(t *testing.T) {
	for _, quorate := range []bool{false, true} {
		wiretest.Serve(t, votingCluster{quorate: quorate}, true)
		if got := mayHaveQuorum(t.Context(), here("cluster.conf")); got != quorate {
			t.Errorf("mayHaveQuorum = %v; want %v", got, quorate)
		}
	}
}

type votingCluster struct {
	wire.Backend
	quorate bool
}

func (v votingCluster) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Quorate: v.quorate}, nil
}

func (votingCluster) Membership(context.Context) (cluster.VoteTable, error) {
	return cluster.VoteTable{}, nil
}

func TestRetireNodeCanBeRepeated(t *testing.T) {
	for _, step := range []string{"drain", "stop n3", "update", "erase"} {
		s, ccs := newSetupCluster(t)
		if s.fails = step; step == "erase" {
			s.members[2].Online = false
			os.Remove("n3/up")
		}
		ccs("--retirenode n3")
		s.fails = ""
		os.WriteFile("n3/up", []byte("up"), 0o600)
		if status, out := ccs("--retirenode n3"); status != 0 || content("n3/authkey") != "" || !strings.Contains(s.text, `two_node="1"`) || !strings.Contains(s.text, `config_version="2"`) {
			t.Errorf("after a failed %s: exit status %d:\n%s%s", step, status, out, s.text)
		}
	}
}

func TestSaveCluster(t *testing.T) {
	s, ccs := newSetupCluster(t)
	if status, out := ccs("--savecluster new.conf"); status != 0 {
		t.Fatal(out)
	}
	os.Chmod("new.conf", 0o644)
	ccs("--savecluster new.conf")
	saved := content("new.conf")
	b, err := backup.ReadBackup(strings.NewReader(saved))
	if info, _ := os.Stat("new.conf"); err != nil || info.Mode() != 0o600 || string(b.Config) != s.text || b.Intent == nil {
		t.Errorf("the backup has mode %v and %+v: %v", info.Mode(), b, err)
	}
	s.vm.Record = &cluster.RecordStatus{Generation: 1}
	if status, out := ccs("--savecluster new.conf"); status != 1 || !strings.Contains(out, "no record of vm:web") || content("new.conf") != saved {
		t.Errorf("without a record: exit status %d:\n%s", status, out)
	}
	if status, out := ccs("-i --restorecluster new.conf"); status != 1 || !strings.Contains(out, "cmand is running on n1") || content("n2/cluster.conf") != "" {
		t.Errorf("restore into a running cluster: exit status %d:\n%s", status, out)
	}
}

func TestRestoreCluster(t *testing.T) {
	archive, err := backup.Backup{Config: []byte(threeNodes), Intent: []byte(`{"Format":1,"Cluster":"a"}`)}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	type files = map[string]string
	for name, tc := range map[string]struct {
		files       files
		option, why string
	}{
		"blank nodes":     {files{}, "", ""},
		"earlier attempt": {files{"n1/cluster.conf": threeNodes, "n1/intent.json": "{}"}, "", ""},
		"newer state":     {files{"n3/claim.json": "{}"}, "", "n3 has a configuration or state"},
		"other file":      {files{"n2/cluster.conf": "<cluster/>"}, "", "n2 has a configuration or state"},
		"forced":          {files{"n3/claim.json": "{}", "n3/cluster.conf": "<cluster/>"}, "-i", ""},
		"unreachable":     {files{"n3/up": ""}, "-i", "cannot reach n3"},
		"other cluster":   {files{"b.conf": strings.Replace(threeNodes, `"a"`, `"b"`, 1)}, "-f b.conf", `belongs to cluster "a"`},
	} {
		t.Run(name, func(t *testing.T) {
			tc.files["backup"] = string(archive)
			status, out := directoryNodes(t, tc.files)("ccs --restorecluster backup " + tc.option)
			if tc.why != "" {
				if status != 1 || !strings.Contains(out, tc.why) || content("n1/cluster.conf")+content("n1/intent.json") != "" {
					t.Errorf("exit status %d; want %q and no change:\n%s", status, tc.why, out)
				}
				return
			}
			for _, n := range []string{"n1/", "n2/", "n3/"} {
				active := content(n+"cluster.conf") == threeNodes && !conf.ReadMarker(n+"cluster.conf").Pending([]byte(threeNodes))
				if status != 0 || !active || !strings.Contains(content(n+"intent.json"), "Restored") || len(content(n+"authkey")) != keySize {
					t.Errorf("%s is not restored; exit status %d:\n%s", n, status, out)
				}
			}
			if kept, _ := filepath.Glob("n3/before-restore.*/c*"); len(kept) != 2 && name == "forced" || content("n3/claim.json") != "" {
				t.Errorf("the replaced files are %v", kept)
			}
		})
	}
}
