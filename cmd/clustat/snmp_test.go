package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// walked is what an administrator of RHEL's cluster-snmp knows (docs/dev/rhcs/monitoring.md, "SNMP of RHCS").
const walked = `rhcMIBVersion.0 = INTEGER: 1
rhcClusterName.0 = STRING: "alpha"
rhcClusterStatusCode.0 = INTEGER: 2
rhcClusterStatusDesc.0 = STRING: "Some services failed"
rhcClusterVotesNeededForQuorum.0 = INTEGER: 2
rhcClusterVotes.0 = INTEGER: 3
rhcClusterQuorate.0 = INTEGER: 1
rhcClusterNodesNum.0 = INTEGER: 3
rhcClusterNodesNames.0 = STRING: "node1, node2, other3"
rhcClusterAvailNodesNum.0 = INTEGER: 2
rhcClusterAvailNodesNames.0 = STRING: "node1, node2"
rhcClusterUnavailNodesNum.0 = INTEGER: 1
rhcClusterUnavailNodesNames.0 = STRING: "other3"
rhcClusterServicesNum.0 = INTEGER: 3
rhcClusterServicesNames.0 = STRING: "vm:web, db, web-front"
rhcClusterRunningServicesNum.0 = INTEGER: 1
rhcClusterRunningServicesNames.0 = STRING: "vm:web"
rhcClusterStoppedServicesNum.0 = INTEGER: 1
rhcClusterStoppedServicesNames.0 = STRING: "db"
rhcClusterFailedServicesNum.0 = INTEGER: 1
rhcClusterFailedServicesNames.0 = STRING: "web-front"
rhcNodeName."node1" = STRING: "node1"
rhcNodeName."node2" = STRING: "node2"
rhcNodeName."other3" = STRING: "other3"
rhcNodeStatusCode."node1" = INTEGER: 0
rhcNodeStatusCode."node2" = INTEGER: 0
rhcNodeStatusCode."other3" = INTEGER: 2
rhcNodeStatusDesc."node1" = STRING: "Participating in cluster"
rhcNodeStatusDesc."node2" = STRING: "Participating in cluster"
rhcNodeStatusDesc."other3" = STRING: "Not running"
rhcNodeRunningServicesNum."node1" = INTEGER: 1
rhcNodeRunningServicesNum."node2" = INTEGER: 0
rhcNodeRunningServicesNum."other3" = INTEGER: 0
rhcNodeRunningServicesNames."node1" = STRING: "vm:web"
rhcNodeRunningServicesNames."node2" = ""
rhcNodeRunningServicesNames."other3" = ""
rhcServiceName."db" = STRING: "db"
rhcServiceName."vm:web" = STRING: "vm:web"
rhcServiceName."web-front" = STRING: "web-front"
rhcServiceStatusCode."db" = INTEGER: 1
rhcServiceStatusCode."vm:web" = INTEGER: 0
rhcServiceStatusCode."web-front" = INTEGER: 2
rhcServiceStatusDesc."db" = STRING: "stopped"
rhcServiceStatusDesc."vm:web" = STRING: "running"
rhcServiceStatusDesc."web-front" = STRING: "failed"
rhcServiceStartMode."db" = STRING: "manual"
rhcServiceStartMode."vm:web" = STRING: "automatic"
rhcServiceStartMode."web-front" = STRING: "automatic"
rhcServiceRunningOnNode."db" = ""
rhcServiceRunningOnNode."vm:web" = STRING: "node1"
rhcServiceRunningOnNode."web-front" = ""
`

// Debian's snmpd and snmpwalk find what cluster-snmp's had.
func TestSnmpwalk(t *testing.T) {
	prereq.System(t)
	for _, program := range []string{"snmpd", "snmpwalk"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is missing: make deps", program)
		}
	}
	st := three()
	st.Services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}, {Name: "service:db", State: cluster.Disabled, Manual: true},
		{Name: "service:web-front", State: cluster.Failed, LastOwner: 2}}
	serve(t, fakeCmand{status: st, votes: cluster.VoteTable{Quorum: 2, Total: 3}})
	agent := snmpd(t)
	mibs, err := filepath.Abs("../../contrib/snmp")
	if err != nil {
		t.Fatal(err)
	}
	state := t.TempDir()
	if err := os.Mkdir(state+"/cert_indexes", 0o700); err != nil { // else the first run says that it makes it
		t.Fatal(err)
	}
	walk := func(what string) string {
		for {
			cmd := exec.CommandContext(t.Context(), "snmpwalk", "-v2c", "-c", "public", "-t", "600", "-r", "0", "-M", mibs, "-m", "REDHAT-CLUSTER-MIB", agent, what)
			cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+state)
			out, _ := cmd.CombinedOutput()                         // it says what is wrong
			if !strings.Contains(string(out), "Cluster stopped") { // this test's cmand was given no time for 10 s
				return strings.ReplaceAll(string(out), "REDHAT-CLUSTER-MIB::", "")
			}
		}
	}
	if got := walk("REDHAT-CLUSTER-MIB::RedHatCluster"); got != walked {
		t.Errorf("snmpwalk shows\n%s\nwant\n%s", got, walked)
	}
	if got, want := walk(`REDHAT-CLUSTER-MIB::rhcServiceRunningOnNode."vm:web"`), `rhcServiceRunningOnNode."vm:web" = STRING: "node1"`+"\n"; got != want {
		t.Errorf("one value: %q; want %q", got, want)
	}
}

// snmpd starts one that asks clustat, and returns its address once it answers there. That is
// a UNIX socket: nothing is lost or sent twice on a busy machine, and no port is taken.
func snmpd(t *testing.T) (address string) {
	t.Helper()
	dir := t.TempDir()
	address = "unix:" + dir + "/s"
	config := fmt.Sprintf(`agentaddress %s
com2secunix anyone default public
group anyone v2c anyone
view all included .1
access anyone "" any noauth exact all none none
pass_persist %s %s --snmp
`, address, clusterMIB, binary(t, "."))
	if err := os.WriteFile(dir+"/snmpd.conf", []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	agent := exec.Command("snmpd", "-f", "-Le", "-I", "-smux,mteTrigger,mteTriggerConf", "-C", "-c", dir+"/snmpd.conf", "-p", dir+"/pid")
	agent.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+t.TempDir(), "MIBS=")
	log, err := agent.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	lines, output := bufio.NewScanner(log), ""
	for !strings.Contains(output, "NET-SNMP version") { // which it says when it listens
		if !lines.Scan() {
			t.Fatalf("snmpd ends: %v\n%s", agent.Wait(), output)
		}
		output += lines.Text() + "\n"
	}
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		io.Copy(io.Discard, log)
	}()
	t.Cleanup(func() {
		agent.Process.Kill()
		<-drained
		agent.Wait()
	})
	return address
}

// A cmand that is slow in the middle of a walk does not end it: the walk has one picture.
func TestSNMPWalkHasOnePicture(t *testing.T) {
	f := &fading{status: sized(2, 3)}
	serve(t, f)
	c := fixed()
	began, lines := time.Now(), 0
	c.now = func() time.Time { lines++; return began.Add(time.Duration(lines) * time.Second) }
	in, ask := io.Pipe()
	answers, out := io.Pipe()
	c.stdin, c.stdout = in, out
	go c.run(t.Context(), []string{"clustat", "--snmp"})
	t.Cleanup(func() { ask.Close() })
	read := bufio.NewScanner(answers)
	next := func(id string) string {
		fmt.Fprintf(ask, "getnext\n%s\n", id)
		if read.Scan(); read.Text() != "NONE" {
			id := read.Text()
			read.Scan()
			read.Scan()
			return id
		}
		return ""
	}
	n := 0
	for id := next(clusterMIB); id != ""; id = next(id) {
		n++
	}
	if want := len(mib(f.status, cluster.VoteTable{}, false)); n != want {
		t.Errorf("a walk of a minute has %d values; want %d", n, want)
	}
	if next(clusterMIB); f.asked.Load() != 2 {
		t.Errorf("for two walks cmand is asked %d times", f.asked.Load())
	}
}

// fading is a cmand that forgets its services once it was asked.
type fading struct {
	wire.Backend
	status cluster.Status
	asked  atomic.Int32
}

func (f *fading) Status(context.Context) (cluster.Status, error) {
	if f.asked.Add(1) > 1 {
		return cluster.Status{}, nil
	}
	return f.status, nil
}

func (f *fading) Membership(context.Context) (cluster.VoteTable, error) {
	return cluster.VoteTable{}, nil
}

// What snmpd(8) sends, and what it may get: also in a cluster whose names do not fit into
// one of its lines.
func TestSNMP(t *testing.T) {
	serve(t, fakeCmand{status: sized(16, 1000)})
	for in, want := range map[string]string{
		"PING\n":                                             "PONG\n",
		"get\n" + clusterMIB + ".1.1.0\n":                    clusterMIB + ".1.1.0\ninteger\n1\n",
		"getnext\n" + clusterMIB + "\n":                      clusterMIB + ".1.1.0\ninteger\n1\n",
		"getnext\n" + clusterMIB + ".1.1.0\n":                clusterMIB + ".2.1.0\nstring\nalpha\n",
		"get\n" + clusterMIB + ".2\n":                        "NONE\n",
		"getnext\n" + clusterMIB + ".4\n":                    "NONE\n",
		"get\nnothing\n":                                     "NONE\n",
		"set\n" + clusterMIB + ".2.1.0\nstring beta\nPING\n": "not-writable\nPONG\n",
		"hm\nPING\n":                                         "NONE\nPONG\n",
	} {
		var out bytes.Buffer
		c := fixed()
		c.stdin, c.stdout = strings.NewReader(in), &out
		if status := c.run(t.Context(), []string{"clustat", "--snmp"}); status != 0 || out.String() != want {
			t.Errorf("%q: %q, exit status %d; want %q", in, &out, status, want)
		}
	}
	for _, o := range mib(sized(16, 1000), cluster.VoteTable{}, false) {
		if text, ok := o.value.(string); ok && len(text) > 4090 {
			t.Errorf("%s has %d bytes", formatOID(o.id), len(text))
		}
	}
	if got := mib(cluster.Status{}, cluster.VoteTable{}, true)[2]; got.value != 32 {
		t.Errorf("without cmand: %+v", got)
	}
}

func TestSNMPValuesAreSingleLines(t *testing.T) {
	all := fmt.Sprint(mib(cluster.Status{Services: []cluster.Service{{Name: "service:two\nlines"}}}, cluster.VoteTable{}, false))
	if strings.Contains(all, "\n") || !strings.Contains(all, "two?lines") {
		t.Errorf("values: %q", all)
	}
}
