package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/cluster"
)

// addShare gives the hosts a common mount, and returns the path that a witness gets there.
func (r *rack) addShare() string {
	r.share = r.t.TempDir()
	return r.share + "/fangnetz-a.witness"
}

// wantShare checks the files on the share.
func (r *rack) wantShare(want ...string) {
	r.t.Helper()
	if got, _ := filepath.Glob(r.share + "/*"); !slices.Equal(got, want) {
		r.t.Errorf("the share has %q; want %q", got, want)
	}
}

func (r *rack) wantActive(has string, lacks ...string) {
	r.t.Helper()
	if text := r.active(); !strings.Contains(text, has) || slices.ContainsFunc(lacks, func(s string) bool { return strings.Contains(text, s) }) {
		r.t.Errorf("want %q and none of %q in\n%s", has, lacks, text)
	}
}

func (r *rack) failAt(step string) {
	r.before = func(name string) error {
		if name == step {
			return errors.New("disk full")
		}
		return nil
	}
}

func TestSetupChoosesAWitness(t *testing.T) {
	r := newRack(t, nil)
	r.want(0, setupPair+" --dry-run", "the hosts share no mount", "ccs --setwitness", `stale_state="wait"`)
	path := r.addShare()
	r.want(0, setupPair+" --dry-run", "The witness is "+path, "up to 180 s.\nA host that loses both", "fenced after 40 s", "restart after 214 s", `witness="1"`)
	r.want(0, setupPair+" --dry-run --witness none", "has no witness", `two_node="1"`)
	r.faults = []string{"clock n2"}
	r.want(1, setupPair, "nothing was changed")
	r.faults = nil
	r.failAt("key n1")
	r.want(1, setupPair, "disk full")
	r.wantShare()
	r.wantSteps()

	r.failAt("start n2")
	r.want(1, setupPair, "repeat this command")
	r.failAt("")
	r.want(0, setupPair, "The witness is "+path, "Cluster a is running")
	r.wantCluster(withWitness(2, path), "n1", "n2")
	r.want(0, setupPair, "No change")
	r.want(0, setupPair+" --witness "+r.share, "No change")
	r.want(1, setupPair+" --witness "+r.share+"/other", "it already has another")
	r.wantShare(path)
}

func TestBadWitnessOptions(t *testing.T) {
	r := newRack(t, nil)
	image := r.addShare()
	os.WriteFile(image, []byte("data"), 0o600)
	for line, want := range map[string]string{
		setupPair + " --witness relative":             "absolute path",
		setupPair + " --witness " + image:             "exists and is not a witness",
		setupPair + " --witness /dev/null":            "not a block device",
		"--setup a n1 --no-bmc --witness " + r.share:  "for two or more nodes",
		setupPair + " --witness " + r.share + "/no/w": "cannot use the directory",
		"--witness " + r.share:                        "use --setwitness",
		"--setwitness /a /b":                          "write ccs --setwitness",
	} {
		r.want(1, line, want)
	}
	r.want(0, setupPair+" --dry-run", "no mount can hold it", "exists and is not a witness", `two_node="1"`)
	if r.wantSteps(); content(image) != "data" {
		t.Error("the file was changed")
	}
}

func TestSetWitness(t *testing.T) {
	r := newPair(t)
	r.history[0] = strings.NewReplacer(` stale_state="wait"`, "", `<device name="bmc1"`, `<device name="bmc1" delay="5"`).Replace(r.active())
	r.want(1, "--setwitness", "the hosts share no mount")
	path := r.addShare()
	r.faults = []string{"join n2"}
	r.want(1, "--setwitness", "start cmand on n2")
	r.faults = []string{"softdog n2"}
	r.want(0, "--setwitness --dry-run", "The witness is "+path, "Nothing was changed")
	r.wantSteps()
	r.failAt("update")
	r.want(1, "--setwitness", "n2 has no watchdog device", "disk full")
	r.wantSteps("restart n2")
	r.wantShare()

	r.failAt("")
	r.want(0, "--setwitness", "The witness is "+path, "Removed the fence delay")
	r.wantActive("fence_watchdog", "two_node", "expected_votes", "delay=\"5")
	r.want(0, "--setwitness", "No change")
	r.want(0, "--setwitness "+r.share+"/", "No change")
	r.wantSteps("update")
	r.wantShare(path)

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	r.want(0, "--setwitness", "The witness is "+path)
	r.want(1, "--setwitness "+r.share+"/missing/", "cannot use the directory")
	r.wantShare(path)

	r.want(0, "--setwitness "+r.share+"/moved", "Removed the former witness "+path)
	r.wantShare(r.share + "/moved")
	r.want(0, "--setwitness none", "has no witness")
	r.wantActive(`stale_state="wait"`, "quorumd", "watchdog")
	r.wantShare()
}

func TestNodesComeAndGoWithAWitness(t *testing.T) {
	single := recommended(1)
	r := newRack(t, map[string]string{"n1/cluster.conf": single, "n1/authkey": "key"})
	r.history, r.running["n1"] = []string{single}, true
	r.services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}}
	path := r.addShare()
	const joinSecond = "--joinnode n2=b2" + login
	r.want(0, joinSecond+" --dry-run", "The witness is "+path)
	r.want(1, joinSecond, "run ccs --stop")
	r.wantSteps()
	r.running["n1"] = false
	r.failAt("write n1")
	r.want(1, joinSecond, "repeat this command")
	r.wantShare()
	r.failAt("")
	r.want(0, joinSecond, "n2 has joined")
	r.wantCluster(r.active(), "n1", "n2")
	r.wantActive(path, "two_node")

	r.want(0, joinThird, "The witness stays", "n3 has joined")
	r.wantActive(`witness="1" votes="0"`, "two_node")
	r.wantShare(path)

	r.want(0, "--retirenode n3", "The witness has its vote again")
	r.wantActive(path, "two_node", "n3", "votes=")
	r.wantShare(path)
	r.failAt("stop n2")
	r.want(1, "--retirenode n2", "cannot stop cmand", "Undrained n2")
	r.wantActive(path, "two_node")
	r.wantShare(path)
	r.failAt("")
	r.want(0, "--retirenode n2", "Removed n2", "Erased")
	r.wantActive("n1", "quorumd", "two_node", "watchdog")
	r.wantShare()
}

func TestWitnessOfThree(t *testing.T) {
	r := newRack(t, nil)
	path := r.addShare()
	r.want(0, setupPair+" n3=b3", "The witness is "+path, "It has no vote", "Cluster a is running")
	r.wantActive(`witness="1" votes="0"`, "two_node")
	r.wantShare(path)
	r.want(0, setupPair+" n3=b3", "No change")
	r.want(0, "--setwitness", "No change")

	r.want(0, "--change quorumd independent=1", "Activated")
	r.want(0, "--setwitness none", "The cluster has no witness", "Removed the former witness")
	r.wantActive("fence_watchdog", "quorumd", "two_node")
	r.wantShare()
	r.want(0, "--setwitness", "The witness is "+path)
	r.wantActive(`witness="1" votes="0"`, "independent")

	r.want(0, "--setwitness none", "Removed the former witness")
	r.want(0, "--retirenode n3", "The witness is "+path)
	r.wantActive(path, "two_node", "votes=")
}

func TestRestoreCreatesTheWitness(t *testing.T) {
	r := newRack(t, nil)
	path := r.addShare()
	archive, err := backup.Backup{Config: []byte(withWitness(2, path))}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	os.WriteFile("backup", archive, 0o600)
	os.WriteFile(path, []byte("data"), 0o600)
	r.want(1, "--restorecluster backup", "nothing was changed", "--witness")
	r.wantSteps()
	os.Remove(path)
	for range 2 {
		r.want(0, "-i --restorecluster backup", "The witness is "+path)
		r.wantShare(path)
	}
	r.want(0, "-i --restorecluster backup --witness none")
	if text := content("n2/cluster.conf"); !strings.Contains(text, "two_node") || strings.Contains(text, "quorumd") {
		t.Errorf("without a witness, n2 has\n%s", text)
	}
}
