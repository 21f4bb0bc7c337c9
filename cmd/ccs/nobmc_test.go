package main

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/wiring"
)

const setupThreeBare = "--setup a n1 n2 n3 --no-bmc"

func TestSetupWithoutBMCs(t *testing.T) {
	r := newRack(t, nil)
	r.want(1, "--setup a n1 n2 n3", `"n1" lacks the address of the BMC`, "add --no-bmc")
	r.want(1, "-i --setup a n1 n2 --no-bmc", "nothing was changed", "the hosts share no mount, so add --witness PATH")
	r.want(1, "--setup a n1 n2=b2 --no-bmc --witness none"+login, "can fence n1 only if the pair has a witness")
	r.faults = []string{"nowatchdog n2"}
	r.want(1, "-i "+setupThreeBare, "nothing was changed", "n2: it needs a watchdog device")
	r.want(0, "--setup a n1 n2=b2 n3 --no-bmc --dry-run"+login, "without one (n1, n3) fails, its guests restart after 217 s")
	r.wantSteps()

	r.faults = []string{"alarm n3"}
	r.want(1, setupThreeBare, "n3 is a member, but nothing can fence it")
	r.faults = nil
	r.want(0, setupThreeBare, "up to 180 s.\nIf a host fails, its guests restart after 217 s", "ccs --addbmc", "at least 110 s", "No change")
	r.wantActive("fence_watchdog", "power", "password")
	r.want(0, "--change rm outage_timeout=100", "up to 100 s.\nIf a host fails, its guests restart after 136 s")
}

func TestNodesWithoutBMCsComeAndGo(t *testing.T) {
	r := newPair(t)
	r.faults = []string{"nowatchdog n3"}
	r.want(1, "--joinnode n3 --no-bmc", "n3: it needs a watchdog device")
	r.wantSteps()
	r.faults = nil
	r.want(0, "--joinnode n3 --no-bmc", "without one (n3) fails", "n3 has joined")

	r.steps = nil
	r.want(1, "--retirenode n2", "nothing was changed", "can fence n3 only if the pair has a witness")
	path := r.addShare()
	r.want(1, "--retirenode n2 --witness none", "add --witness PATH")
	r.wantSteps()
	r.history = r.history[len(r.history)-1:]
	r.want(0, "--retirenode n2", "The witness is "+path)
	r.wantActive(path, "n2")
	if strings.Contains(strings.Join(r.history, ""), "two_node") {
		t.Errorf("a version has two_node, with which no watchdog can fence:\n%s", strings.Join(r.history, ""))
	}
}

func TestRetiringCannotDropTheWitnessOfAPairWithoutBMCs(t *testing.T) {
	r := newRack(t, nil)
	r.addShare()
	r.want(0, "--setup a n1 n2 n3 --no-bmc", "It has no vote")
	r.steps = nil
	r.want(1, "--retirenode n3 --witness none", "nothing was changed", "only if the pair has a witness")
	r.wantSteps()
}

func TestPairWithoutBMCsKeepsItsWitness(t *testing.T) {
	r := newRack(t, nil)
	path := r.addShare()
	r.want(0, "--setup a n1 --no-bmc", "Cluster a is running")
	r.running["n1"] = false
	r.want(1, "--joinnode n2=b2 --witness none"+login, "can fence n1 only if the pair has a witness")
	r.want(0, "--joinnode n2 --no-bmc", "restart after 214 s", "at least 55 s", "n2 has joined")
	r.want(1, "-i --setwitness none", "run ccs --addbmc NODE=BMC first")
	archive, err := backup.Backup{Config: []byte(r.active())}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	r.wantShare(path)
	r.want(0, "--retirenode n2", "Removed the former witness")
	r.wantActive("n1", "quorumd", "two_node")
	r.wantShare()

	os.WriteFile("n2/up", []byte("up"), 0o600) // it was erased with the state
	os.WriteFile("backup", archive, 0o600)
	r.running["n1"] = false
	r.want(1, "-i --restorecluster backup --witness none", "only if the pair has a witness")
}

func TestAddBMC(t *testing.T) {
	r := newRack(t, nil)
	r.want(0, setupThreeBare)
	r.steps, r.faults = nil, []string{"bmc b3"}
	r.guids = map[string]string{"n1": "1", "b1": "1", "n2": "2", "b2": "2"}
	for line, want := range map[string]string{
		"n1=b2 n2=b1": "its BMC b2 belongs to n2", "n3=b3": "does not accept the login", "n1": "write NODE=BMC\n",
		"n4=b4": "n4", "n1=b1 N1=b2": "named twice", "n1=b1 n2=b1": "have the same BMC",
	} {
		r.want(1, "--addbmc "+line+login, want)
	}
	r.want(0, "--addbmc n1=b1 --dry-run"+login, "Nothing was changed")
	r.wantSteps()

	r.faults = nil
	r.want(0, "--addbmc N1=b1"+login, "without one (n2, n3) fails")
	r.want(1, "--addbmc n2=b1"+login, "already the address of a fence device")
	r.want(1, "--addbmc n1=b4"+login, "ccs --change fencedevice:bmc1")
	r.want(0, "--addbmc n1=b1 n2=b2 n3=b3"+login, "is right for n3;")
	r.want(0, "--addbmc n2=b2"+login, "No change")
	r.wantSteps("update", "update")
	got, err1 := backup.Load([]byte(r.active()))
	want, err2 := backup.Load([]byte(recommended(3)))
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	for i, n := range want.Nodes {
		if !wiring.SameFencing(got, want, n) || got.Nodes[i].Fence[0].Name != "power" {
			t.Errorf("%s is not fenced as after --setup with BMCs:\n%s", n.Name, r.active())
		}
	}
}

func TestRedfishOptions(t *testing.T) {
	r := newRack(t, nil)
	r.want(0, setupPair+" --redfish --dry-run", `agent="fence_redfish" ip="b1" username="fence" password="***" ssl_secure="1"/>`)
	r.want(0, "--setup a n1=[fd00::1]:8443 --redfish --ssl-insecure --dry-run"+login, `ip="[fd00::1]" ipport="8443"`, `ssl_insecure="1"/>`)
	for line, want := range map[string]string{
		setupPair + " --ssl-insecure":               "needs --redfish",
		setupPair + " --no-bmc":                     "there is none",
		setupThreeBare + " --redfish":               "needs the address of a BMC",
		"--addbmc n1 --no-bmc":                      "--no-bmc needs --setup or --joinnode",
		"--change rm a=b --redfish":                 "--redfish needs",
		"--setup a n1=b n2=b:443 --redfish" + login: "have the same BMC",
	} {
		r.want(1, line, want)
	}
	r.wantSteps()
}

// Release 0.7 preferred cipher suite 3.
func TestRepeatedSetupKeepsItsCipherSuites(t *testing.T) {
	text := strings.ReplaceAll(recommended(2), `cipher="17"`, `cipher="3"`)
	r := newRack(t, map[string]string{"n2/cluster.conf": text})
	r.want(0, setupPair, "Cluster a is running")
	r.wantCluster(text, "n1", "n2")
}
