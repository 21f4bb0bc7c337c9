package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestChange(t *testing.T) {
	r := newPair(t)
	before := r.active()
	r.want(0, "--change web recovery=relocate --dry-run", "vm:web: recovery restart -> relocate", "Nothing was changed")
	r.want(0, "--change vm:web max_restarts=2 domain=", "No change.")
	r.want(0, "--change bmc1 --password-file -", "No change.")
	r.want(1, "--change vm:web recovry=", `no attribute "recovry"`)
	r.want(1, "--change vm:web recovery", "NAME=VALUE")
	r.want(1, "--change n2 votes=many", "would be refused")
	for _, line := range []string{"rm shutdown_policy=migrat", "rm fault_timeout=-5", "totem token=abc", "web recovery=relocat", "web autostart=maybe", "web domain=nope"} {
		r.want(1, "--change "+line, "add -i")
	}
	r.want(0, "--change web autostart=1 --dry-run", sameMeaning)
	r.want(0, "--change web anti_affinity=dns --dry-run", "only member")
	r.want(0, "--change web domain=nope -i --dry-run", "nope")
	r.wantSteps()

	r.services[0].State = cluster.Stopped
	r.want(0, "--change web recovery=relocate", "vm:web: recovery restart -> relocate (WILL BE STARTED", "Activated version 2.")
	r.want(0, "--change web recovery=relocate", "No change.")
	r.wantSteps("update")
	if want := strings.NewReplacer(`config_version="1"`, `config_version="2"`, `time="60"`, `time="60" recovery="relocate"`).Replace(before); r.active() != want {
		t.Errorf("the configuration is:\n%swant:\n%s", r.active(), want)
	}

	r.objections = []string{"maintenance mode"}
	r.want(1, "--change rm fault_timeout=90 --dry-run", "maintenance mode")
}

func TestChangeNamesTheEditThatItReplaces(t *testing.T) {
	r := newPair(t)
	os.WriteFile("n1/cluster.conf", []byte(strings.Replace(r.active(), "</rm>", `<vm name="db"/></rm>`, 1)), 0o600)
	r.want(0, "--change rm fault_timeout=90", "never activated: vm:db added")
	if strings.Contains(r.active(), `"db"`) {
		t.Errorf("the edit is active:\n%s", r.active())
	}
}

func TestChangeKeepsAConcurrentUpdate(t *testing.T) {
	r := newPair(t)
	r.before = func(string) error {
		if len(r.history) > 1 {
			return nil
		}
		r.history = append(r.history, strings.NewReplacer(`config_version="1"`, `config_version="2"`, `token="3000"`, `token="5000"`).Replace(r.active()))
		return errors.New("another update is in progress")
	}
	r.want(0, "--change rm fault_timeout=90", "Activated version 3.")
	if text := r.active(); !strings.Contains(text, `token="5000"`) || !strings.Contains(text, `fault_timeout="90"`) {
		t.Errorf("the configuration is:\n%s", text)
	}
}

func TestChangeFile(t *testing.T) {
	r := newRack(t, map[string]string{"file": strings.Replace(recommended(2), "pa$$", "old", 1)})
	r.want(0, "-f file --change fencedevice:bmc1 --password-file -", "bmc1", "changed")
	r.want(0, "-f file --change fencedevice:bmc1 --password-file -", "No change.")
	r.want(1, "-f file --change node:n1 votes=many", "votes")
	r.want(1, "-f file --change rm shutdown_policy=migrat", "add -i")
	if want := strings.Replace(recommended(2), `config_version="1"`, `config_version="2"`, 1); content("file") != want {
		t.Errorf("the file is:\n%s", content("file"))
	}
}
