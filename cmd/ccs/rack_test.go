package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/admin/witness"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/wiretest"
)

const bmcPassword = "pa$$ w0rd"

// rack has the hosts n1 to n3 as directories (see directoryNodes), with their BMCs and one cmand for all of them.
type rack struct {
	wire.Backend
	wire.Auditor
	wire.Inspector
	t        *testing.T
	terminal bool
	attended bool // no script runs ccs
	// before is called before each step that changes a host, and may fail it.
	before func(step string) error
	// faults has entries such as "clock n2". The other kinds are bmc, off, cipher, operator, user, name, port, join, softdog, release,
	// nowatchdog, and alarm for a watchdog device that cmand refuses.
	faults     []string
	objections []string
	tried      wire.TryAnswer
	dryRun     wire.Answer
	guids      map[string]string // of hosts and BMCs, by name
	uuids      map[string]string // libvirt's host UUIDs
	report     cluster.Protection
	services   []cluster.Service
	share      string // a directory that all hosts mount; empty if there is none

	mu          sync.Mutex
	running     map[string]bool
	history     []string // the active configuration comes last
	bases       []string // that the updates have named
	steps       []string
	revocations int // of the corosync key
}

func newRack(t *testing.T, files map[string]string) *rack {
	directoryNodes(t, files)
	r := &rack{t: t, running: map[string]bool{}, before: func(string) error { return nil }}
	wiretest.Serve(t, r, true)
	return r
}

// newPair returns a rack in which n1 and n2 run the recommended configuration with one VM.
func newPair(t *testing.T) *rack {
	text := strings.Replace(recommended(2), `start_guard="1"/>`, `start_guard="1"><vm name="web" max_restarts="2" restart_expire_time="60"/></rm>`, 1)
	r := newRack(t, map[string]string{"n1/cluster.conf": text, "n1/authkey": "key", "n2/cluster.conf": text, "n2/authkey": "key"})
	r.history, r.running = []string{text}, map[string]bool{"n1": true, "n2": true}
	r.services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 2}}
	return r
}

func recommended(n int) string { return withWitness(n, "") }

func withWitness(n int, path string) string {
	var nodes []setup.Node
	for i := 1; i <= n; i++ {
		nodes = append(nodes, setup.Node{Name: fmt.Sprint("n", i), Address: fmt.Sprint("b", i), User: "fence", Password: bmcPassword, Cipher: "17"})
	}
	return string(setup.Recommended("a", nodes, path))
}

// ccs runs a command line on n1, with the password on standard input. It fails the test if the password is printed.
func (r *rack) ccs(ctx context.Context, line string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	c := &command{stdin: strings.NewReader(bmcPassword + "\n"), stdout: &out, stderr: &errs, terminal: r.terminal, scripted: r.terminal && !r.attended, agents: "none"}
	c.host = func(_ context.Context, name string) (host, error) {
		return r.host(strings.Replace(name, "localhost", "n1", 1), &c.lastRead)
	}
	status = c.run(ctx, strings.Fields(line))
	if strings.Contains(out.String()+errs.String(), bmcPassword) {
		r.t.Errorf("ccs %s prints the password:\n%s%s", line, &out, &errs)
	}
	return status, out.String(), errs.String()
}

// want runs a command line, and checks its exit status and parts of its output.
func (r *rack) want(status int, line string, parts ...string) {
	r.t.Helper()
	got, stdout, stderr := r.ccs(r.t.Context(), line)
	if missing := slices.DeleteFunc(parts, func(part string) bool { return strings.Contains(stdout+stderr, part) }); got != status || len(missing) > 0 {
		r.t.Errorf("ccs %s: exit status %d; want %d and %q:\n%s%s", line, got, status, missing, stdout, stderr)
	}
}

// wantSteps checks the changes since its last call, in any order.
func (r *rack) wantSteps(want ...string) {
	r.t.Helper()
	if slices.Sort(r.steps); !slices.Equal(r.steps, want) {
		r.t.Errorf("the steps are %q; want %q", r.steps, want)
	}
	r.steps = nil
}

func (r *rack) has(kind, name string) bool { return slices.Contains(r.faults, kind+" "+name) }

func (r *rack) step(name string, do func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.before(name); err != nil {
		return err
	}
	r.steps = append(r.steps, name)
	do()
	return nil
}

func (r *rack) host(name string, lastRead *string) (host, error) {
	if content(name+"/up") == "" {
		return nil, &unreachable{errors.New("no answer")}
	}
	h := here(name + "/cluster.conf")
	h.name, h.stateDir, h.lastRead = name, name, lastRead
	h.client = wire.Over(func(context.Context) (net.Conn, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !r.running[name] {
			return nil, syscall.ENOENT
		}
		return net.Dial("unix", os.Getenv("CMAND_SOCKET"))
	})
	local := h.shell
	h.shell = func(ctx context.Context, script, stdin string) (out string, err error) {
		if strings.Contains(script, bmcPassword) {
			r.t.Errorf("a command line has the password: %s", script)
		}
		run := func() { out, err = local(ctx, script, stdin) }
		switch has := func(text string) bool { return strings.Contains(script, text) }; {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case has(examineOption), has(setup.RedfishCommand):
			return r.examine(name, stdin)
		case has(setup.IPMIAgent), has(setup.RedfishAgent):
			return r.bmc(stdin), nil
		case has(alert.Dir):
			return local(ctx, "PATH="+name+"/bin; "+strings.NewReplacer(adminPath, "", alert.Dir, name+"/alert.d", setup.ShippedMail, name+"/shipped").Replace(script), stdin)
		case has("date +") && r.has("clock", name):
			return fmt.Sprint(time.Now().Add(time.Hour).UnixMilli()), nil
		case has("date +"):
			return fmt.Sprint(time.Now().UnixMilli()), nil
		case has("systemctl start"):
			return "", r.step("start "+name, func() {
				if !slices.Contains(slices.Collect(maps.Values(r.running)), true) {
					r.history = []string{content(h.conf)}
				}
				r.running[name] = true
			})
		case has("systemctl restart"):
			return "", r.step("restart "+name, func() {
				r.faults = slices.DeleteFunc(r.faults, func(f string) bool { return f == "softdog "+name })
			})
		case has("systemctl stop"):
			return "", r.step("stop "+name, func() { r.running[name] = false })
		case has(writeKeyScript):
			failed := r.step("key "+name, run)
			return out, errors.Join(failed, err)
		case has(written):
			failed := r.step("write "+name, run)
			return out, errors.Join(failed, err)
		}
		return local(ctx, "HOME=$PWD/"+name+"; "+script, stdin)
	}
	return h, nil
}

func (r *rack) examine(name, question string) (string, error) {
	var q setup.Question
	if err := json.Unmarshal([]byte(question), &q); err != nil {
		return "", err
	}
	a := setup.Answer{Addresses: map[string]netip.Addr{}, Host: cluster.Identity{GUID: r.guids[name]}, HostUUID: r.uuids[name]}
	switch {
	case q.Corosync != "":
		return "{}", nil
	case q.BMC != nil && r.has("locks", q.BMC.Address):
		if q.BMC.Cipher != setup.Ciphers[0] {
			r.t.Error("a rejected password is sent with another cipher suite")
		}
		a = setup.Answer{Diagnosis: "the BMC rejects the password", Rejected: true}
	case q.BMC != nil && (r.has("user", q.BMC.Address) || r.has("operator", q.BMC.Address) && q.BMC.Privilege != "operator"):
		if q.BMC.Cipher != setup.Ciphers[0] {
			r.t.Error("a refused privilege is requested with another cipher suite")
		}
		a = setup.Answer{Diagnosis: "the user lacks the privilege level", LowPrivilege: true}
	case q.BMC != nil:
		a.BMC.GUID = r.guids[q.BMC.Address]
	case q.Watchdog:
		r.mu.Lock()
		a = setup.Answer{Loaded: r.has("softdog", name), Armed: !r.has("softdog", name) && !r.has("alarm", name)}
		r.mu.Unlock()
	case q.NeedsWatchdog && r.has("nowatchdog", name):
		a.Problems = []string{"it needs a watchdog device"}
	case q.Witness == nil:
	case q.Witness.Op != witness.Survey:
		a = setup.Examine(r.t.Context(), q)
	case r.share != "":
		a.Witness = &witness.Reply{Mounts: []witness.Candidate{{Point: r.share}}}
	default:
		a.Witness = &witness.Reply{}
	}
	for i, node := range q.Nodes {
		if a.Addresses[node] = netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}); r.has("name", name) && node != name {
			a.Addresses[node] = netip.AddrFrom4([4]byte{192, 0, 2, 99})
		}
	}
	if q.Exchange != nil && r.has("port", name) {
		a.Unreachable = q.Exchange.Expect
	}
	answer, err := json.Marshal(a)
	return string(answer), err
}

// bmc returns the output of statusScript.
func (r *rack) bmc(input string) string {
	given := map[string]string{}
	for line := range strings.Lines(input) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		given[key] = value
	}
	wrongCipher := r.has("cipher", given["ip"]) && given["cipher"] != "3"
	switch {
	case r.has("locks", given["ip"]):
		r.t.Error("the agent sends a rejected password again")
	case r.has("user", given["ip"]) || r.has("operator", given["ip"]) && given["privlvl"] != "operator":
		r.t.Error("the agent requests a refused privilege again")
	case given["action"] != "status":
		r.t.Errorf("a BMC gets the action %q", given["action"])
	case r.has("bmc", given["ip"]) || wrongCipher || given["password"] != bmcPassword:
		return "\x1b[31mFailed: ipmitool -P " + given["password"] + "\x1b[0m\n\n1"
	case r.has("off", given["ip"]):
		return "Status: OFF\n\n2"
	}
	return "Status: ON\n\n0"
}

func (r *rack) active() string { return r.history[len(r.history)-1] }

func (r *rack) Status(context.Context) (cluster.Status, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	st := cluster.Status{Local: 1, Quorate: true, Services: r.services}
	for _, name := range nodesOf(r.active()) {
		online := r.running[name] && !r.has("join", name)
		st.Members = append(st.Members, cluster.Member{ID: cluster.NodeID(name[1] - '0'), Name: name, Configured: true, Online: online, Manager: online})
	}
	if c, err := backup.Load([]byte(r.active())); err == nil && c.HasWitness() {
		st.Device = &cluster.QuorumDevice{Name: c.QuorumDisk.Name(), Voting: true}
	}
	return st, nil
}

func (r *rack) Protection(context.Context) (cluster.Protection, error) { return r.report, nil }

func (r *rack) Act(_ context.Context, a wire.Action) (wire.Answer, error) {
	if a.DryRun {
		return r.dryRun, nil
	}
	return wire.Answer{}, r.step(string(a.Verb), func() {})
}

func (r *rack) Membership(context.Context) (cluster.VoteTable, error) {
	return cluster.VoteTable{}, nil
}

func (r *rack) Config(context.Context, int) (wire.ConfigText, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return wire.ConfigText{Version: versionOf(r.active()), Text: []byte(r.active())}, nil
}

func (r *rack) Check(_ context.Context, text []byte) (wire.CheckAnswer, error) {
	if _, err := backup.Load(text); err != nil {
		return wire.CheckAnswer{Findings: []wire.Finding{{Severity: "error", Message: err.Error()}}}, nil
	}
	var answer wire.CheckAnswer
	doc, err := conf.Parse("cluster.conf", text)
	for _, message := range warningsOf(doc) {
		answer.Findings = append(answer.Findings, wire.Finding{Severity: "warning", Message: message})
	}
	return answer, err
}

func (r *rack) Forecast(_ context.Context, text []byte) ([]cluster.Impact, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return wiretest.Forecast(r.active(), r.services, text)
}

func (r *rack) Objections(context.Context, []byte) ([]string, error) { return r.objections, nil }

func (r *rack) Update(_ context.Context, base, _ string, text []byte) (wire.UpdateAnswer, error) {
	err := r.step("update", func() {
		r.history, r.bases = append(r.history, string(text)), append(r.bases, base)
		for name, running := range r.running {
			if running {
				os.WriteFile(name+"/cluster.conf", text, 0o600)
			}
		}
	})
	if err != nil {
		return wire.UpdateAnswer{Problem: err.Error()}, nil
	}
	return wire.UpdateAnswer{}, nil
}

func (r *rack) TryConfig(context.Context, []byte) (wire.TryAnswer, error) { return r.tried, nil }

func (r *rack) CheckFenceDevices(context.Context, wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	return wire.FenceDeviceCheckAnswer{}, nil
}
