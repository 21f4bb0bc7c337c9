package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// hasHad leaves the files of a cmand that has had these configurations, the first as version 1.
func hasHad(t *testing.T, node string, texts ...string) {
	t.Helper()
	files := map[string]string{"claim.json": fmt.Sprintf(`{"Cluster":"a","Version":%d}`, len(texts))}
	for i, text := range texts {
		files[fmt.Sprintf("config/%d.conf", i+1)] = text
	}
	if err := os.MkdirAll(node+"/config", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		put(t, node+"/"+name, text)
	}
}

func put(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// stoppedPair has had two versions, which it returns. Both files have the second.
func stoppedPair(t *testing.T) (r *rack, first, second string) {
	r = newPair(t)
	first = r.active()
	second = strings.NewReplacer(`config_version="1"`, `config_version="2"`, "</rm>", `<vm name="later"/></rm>`).Replace(first)
	clear(r.running)
	for _, node := range []string{"n1", "n2"} {
		hasHad(t, node, first, second)
		put(t, node+"/cluster.conf", second)
	}
	return r, first, second
}

func TestEditsKeepTheirBase(t *testing.T) {
	r := newPair(t)
	base := conf.Sum([]byte(r.active()))
	r.want(0, "-i --addvm a")
	r.want(0, "-i --addvm b --sync")
	r.want(0, "-i -h n2 --addvm c --sync --activate")
	r.want(0, "--change rm fault_timeout=90")
	put(t, "copy", strings.Replace(r.active(), "</rm>", `<vm name="d"/></rm>`, 1))
	r.want(0, "-i -f copy -h n1 --sync --activate")
	if want := fmt.Sprint([]string{base, "6", conf.Sum([]byte(r.active()))}); fmt.Sprint(r.bases) != want {
		t.Errorf("the updates name the bases %v; want %s", r.bases, want)
	}
}

func TestOlderFileIsNotEdited(t *testing.T) {
	r, first, _ := stoppedPair(t)
	put(t, "n1/cluster.conf", first)
	for _, line := range []string{"--addvm x", "--setversion 9", "--sync", "--sync --activate"} {
		r.want(1, "-i "+line, "has version 1, but version 2 was active there", "n1/config/2.conf", "ccs_sync -f")
	}
	r.wantSteps()
	r.want(0, "-i --lsservices", "name=web")

	put(t, "n1/cluster.conf", strings.Replace(first, `name="a"`, `name="other"`, 1))
	r.want(0, "-i --addvm x")
}

func TestStoppedClusterRefusesAStaleEdit(t *testing.T) {
	r, first, second := stoppedPair(t)
	hasHad(t, "n1", first)
	put(t, "n1/cluster.conf", first)
	r.want(0, "-i --addvm x")
	for _, line := range []string{"--sync", "--sync --activate", "--addvm y --activate"} {
		r.want(1, "-i "+line, "would undo version 2, which has been active on n2")
	}
	if content("n2/cluster.conf") != second {
		t.Errorf("n2 has\n%s", content("n2/cluster.conf"))
	}
	r.want(0, "-i -h n2 --addvm y --sync --activate")
	r.want(1, "-i --sync --activate", "never activated", "n1/cluster.conf-replaced")
}

func TestReplacedEditIsNamedOnce(t *testing.T) {
	r := newPair(t)
	put(t, conf.LostEditFile("n1/cluster.conf"), "  vm:db added\n")
	r.want(0, "-i --lsservices")
	r.want(0, "-i -f new.conf --addvm x")
	r.want(1, "-i --addvm x --activate", "never activated:\n  vm:db added\n")
	r.wantSteps()
	r.want(0, "-i --addvm x --activate")
}

func TestFailedEditNamesThePendingOne(t *testing.T) {
	r := newPair(t)
	if _, _, stderr := r.ccs(t.Context(), "-i --addvm web"); stderr != "" {
		t.Errorf("without a pending edit, ccs prints %q", stderr)
	}
	r.want(0, "-i --addvm db")
	const note = "has an edit that is not active yet: vm:db added; run ccs --sync --activate"
	r.want(1, "-i --addvm db --activate", "Duplicate name", note)
	r.want(1, "--prefer db n2", note)
}

func TestCopyDoesNotDropThePendingEditOfItsHost(t *testing.T) {
	r := newPair(t)
	r.running["n1"] = false
	put(t, "copy", r.active())
	r.want(0, "-i --addvm db")
	r.want(0, "-i -f copy -h n1 --sync --activate")
	r.want(1, "-i --sync --activate", "never activated")
	if saved := content(conf.ReplacedEditFile("n1/cluster.conf")); !strings.Contains(saved, `"db"`) {
		t.Errorf("the saved edit is %q", saved)
	}
}
