package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestCommandsOnATerminal checks what only a person is told, on the pair of ccs --setup.
func TestCommandsOnATerminal(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host1, host2 := s.host1, s.host2
	s.prepareSetup(t)
	shell(t, host1, "ccs --setup alpha"+withBMCs(host1, host2))
	s.protectGuest(t)
	shows := func(command, pattern string) {
		t.Helper()
		awaitMatch(t, host1, pattern, "sh", "-c", typed(command))
	}
	wantOutput(t, host1, OnTerminal("clusvcadm --stop vm1"), "temporary", "clusvcadm --shutdown vm:vm1")
	if out := run(t, host1, "sh", "-ec", "clusvcadm --start vm1 -m host2; clusvcadm --drain host1; clusvcadm --undrain host1"); strings.Contains(out, "membership list") {
		t.Errorf("clusvcadm complains of a host name:\n%s", out)
	}

	shell(t, host1, "ccs -i --change bmc2 username=nobody")
	shows("clustat", `(?s)Warning: .*bmc2`)
	shows("setpriv --reuid nobody --clear-groups clustat", `(?s)Warning: .*bmc2`)
	for line := range strings.Lines(run(t, host1, "sh", "-c", OnTerminal("stty cols 60; cmand doctor 2>/dev/null || true"))) {
		text := strings.TrimRight(line, "\r\n")
		staysWhole := strings.HasPrefix(strings.TrimSpace(text), "# ") || strings.HasSuffix(text, " advice") // a command, or the summary
		if len(text) > 60 && !staysWhole {
			t.Errorf("the doctor has not wrapped this line: %s", text)
		}
	}
	shell(t, host1, "ccs --change bmc2 username="+PowerUser+" && ! clustat 2>&1 | grep Warning")
	shell(t, host1, "rm "+chosenWitness)
	shows("clustat", `(?s)Warning: .*deleted\s+or\s+replaced`)
	shell(t, host1, "ccs --setwitness")
	awaitScript(t, host1, "clustat --check")

	must(t, host2.AnswerOnly(t.Context(), host2))
	must(t, host2.PowerOff())
	for _, command := range []string{"clustat", "clustat -s vm1"} {
		shows(command, `(?s)Critical: host2.* about \d\d:\d\d:\d\d.*fence_ack_manual host2`)
	}
}
