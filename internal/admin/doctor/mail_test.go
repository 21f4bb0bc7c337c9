package doctor

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/cluster"
)

// mailHost is how a node is set up for alerts.
type mailHost struct {
	scripts           string // names, separated by spaces; those that end in "mail" take messages
	stopped, disabled bool
	failed            string // a script
	release08         bool
}

func (m mailHost) examine(t *testing.T, name string) cluster.Examination {
	f := healthy(t)
	f.files[alert.Dir+"/mail.dpkg-old"], f.files[alert.Dir+"/README"] = "", ""
	for script := range strings.FieldsSeq(m.scripts) {
		f.files[alert.Dir+"/"+script] = "#!/bin/sh\n"
		if strings.HasSuffix(script, "mail") {
			f.files[alert.Dir+"/"+script] += "# cmannotifyd: messages\n"
		}
	}
	if !m.stopped {
		f.files["/proc/7/comm"] = "cmannotifyd\n"
	}
	if !m.disabled {
		f.files["/etc/systemd/system/multi-user.target.wants/cmannotifyd.service"] = ""
	}
	h := f.write()
	var err error
	for script := range strings.FieldsSeq(m.scripts + " mail.dpkg-old") {
		err = errors.Join(err, os.Chmod(h.path(alert.Dir, script), 0o755))
	}
	if m.failed != "" {
		err = errors.Join(err, alert.Results{StateDir: h.path(h.StateDir)}.Record(m.failed, errors.New("exit status 1")))
	}
	if err != nil {
		t.Fatal(err)
	}
	e := Examine(t.Context(), h)
	e.Node = name
	for i := range e.Findings {
		e.Findings[i].Node = name
	}
	if m.release08 {
		delete(e.Facts, mailCheck)
	}
	return e
}

func TestMembersThatCannotDeliver(t *testing.T) {
	mails, without := mailHost{scripts: "mail"}, mailHost{stopped: true, disabled: true}
	for name, c := range map[string]struct {
		one, two mailHost
		want     string // the finding about n2, as in TestFaults
	}{
		"no node has a script":            {without, without, ""},
		"all can deliver":                 {mails, mails, ""},
		"a webhook on one node":           {mailHost{scripts: "mail webhook"}, mails, ""},
		"a node with the last release":    {mails, mailHost{release08: true}, ""},
		"a failed script was removed":     {mails, mailHost{scripts: "mail", failed: "chat"}, ""},
		"a replaced host":                 {mails, without, "warning mail through /etc/cluster/alert.d/mail: n1 has that script"},
		"the only script is for an event": {mailHost{scripts: "fencing/log"}, without, "advice mail alert.d/fencing/log"},
		"only a webhook":                  {mails, mailHost{scripts: "webhook"}, "warning mail through /etc/cluster/alert.d/mail"},
		"stopped":                         {mails, mailHost{scripts: "mail", stopped: true}, "warning mail cmannotifyd is not running"},
		"disabled":                        {mails, mailHost{scripts: "mail", disabled: true}, "warning mail does not start at boot"},
		"mail fails":                      {mailHost{scripts: "alarm/mail"}, mailHost{scripts: "alarm/mail", failed: "alarm/mail"}, "warning mail alert.d/alarm/mail failed at"},
		"a script for events fails":       {mails, mailHost{scripts: "mail webhook", failed: "webhook"}, "advice mail exit status 1"},
	} {
		all := []cluster.Examination{c.one.examine(t, "n1"), c.two.examine(t, "n2")}
		got := slices.DeleteFunc(slices.Concat(all[0].Findings, all[1].Findings, Compare(all)), func(f cluster.Finding) bool { return f.Check != mailCheck })
		switch {
		case c.want == "" && len(got) == 0:
		case c.want == "" || len(got) != 1 || !found(got, c.want) || got[0].Node != "n2" || !strings.Contains(got[0].Command, "cmannotifyd"):
			t.Errorf("%s: the findings are %+v; want %q", name, got, c.want)
		}
	}
}
