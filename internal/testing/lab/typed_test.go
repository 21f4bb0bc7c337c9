package lab

import (
	"os"
	"testing"

	"fangnetz/internal/sys/ssh"
)

// typed returns a script that has an interactive shell run a command on a terminal.
func typed(command string) string {
	return onTerminal("bash --norc -ic " + ssh.Quote(command+"; exit $?"))
}

func onTerminal(command string) string {
	return "TERM=xterm-unknown script -qec " + ssh.Quote(command) + " /dev/null"
}

// TestTypedCommands mistypes the commands beside a running guest.
func TestTypedCommands(t *testing.T) {
	p := newWitnessPair(t, "web")
	p.form(t)
	run(t, p.host1, "clusvcadm", "--start", "web")
	state := "md5sum " + confFile + "; clusvcadm -S; clustat --history web"
	before := run(t, p.host1, "sh", "-c", state)
	for line, form := range map[string]string{
		"ccs --stop host2":                       "ccs -h host2 --stop",
		"ccs --stopall host2":                    "ccs -h host2 --stop",
		"ccs -h host2 -h host1 --stop":           "for each -h",
		"ccs --rmvm db web --activate":           "ccs --rmvm db --activate",
		"ccs --addfailoverdomain d orderd":       "[ordered]",
		"ccs -f file --addvm db --activate":      "without --activate",
		"ccs -f file -h host2 --incversion":      "without -h",
		"clusvcadm --maintenance on host2":       "--drain",
		"clusvcadm -d web db --dry-run":          "clusvcadm --dry-run -d web",
		"clusvcadm -M web -dry-run":              "clusvcadm -M web --dry-run",
		"clusvcadm -l vm:web":                    "use -Z",
		"clusvcadm -r web host2":                 "-r web -m host2",
		"clusvcadm -d web -m host2":              "clusvcadm -d web",
		"clusvcadm -Z web --shutdown web":        "-Z web; clusvcadm --shutdown web",
		"cman_tool leave force -n host2":         "ccs -h NODE --stop",
		"ccs_tool delvm web db":                  "ccs_tool delvm",
		"ccs_tool update " + confFile + " --dry": "ccs_tool diff",
		"fence_ack_manual host1 host2":           "fence_ack_manual host1",
		"mkqdisk -c /root/none -l my label":      "-l LABEL",
	} {
		wantFailure(t, p.host1, typed(line), "nothing was done", form)
	}
	wantOutput(t, p.host1, state, before)
	for _, program := range []string{
		`python3 -c "import subprocess; subprocess.check_call('clusvcadm -Z vm:web -m host2'.split())"`,
		`python3 -c "import subprocess; subprocess.check_call('ccs -f file --addvm db --activate'.split())"`,
		"./wrapper clusvcadm -U vm:web -m " + p.host1.ClusterName(),
		"./wrapper ccs -f file --rmvm web web",
	} {
		shell(t, p.host1, `cd /root; printf '#!/bin/sh\nexec "$@"\n' >wrapper; chmod +x wrapper; cp `+confFile+" file; "+typed(program))
	}
	initScript, err := os.ReadFile("../../../contrib/etc/init")
	allSucceed(t, err, p.host1.WriteFile("/root/ricci", string(initScript), 0o755))
	wantFailure(t, p.host1, "echo '/root/ricci pause host2; exit' | "+onTerminal("bash --norc"), "nothing was done", "service ricci pause")
	wantFailure(t, p.host1, "echo '/root/ricci pause host2; exit' >/root/old; "+typed("sh /root/old"), "Usage: /root/ricci")
	wantOutput(t, p.host1, typed("clusvcadm -M web"), "to "+p.host2.ClusterName(), "Success")
	wantFailure(t, p.host1, "clusvcadm -M vm:web", "requires a target")
	wantOutput(t, p.host1, "echo 'timeout --foreground 60 clusvcadm -d web surplus; true' >/root/old; "+typed("sh /root/old"), "Success")
	wantOutput(t, p.host1, typed("clustat"), "vm:web is disabled: root@", "clusvcadm -e vm:web")
	shell(t, p.host1, "test $("+onTerminal("clustat -s vm:web")+" | grep -c vm:web) = 1")
	wantFailure(t, p.host1, "sed 's/version=\"1\"/version=\"2\"/; s/"+PowerPassword+"/wrong/' "+confFile+" | ccs_tool check --try -", "has failed its test")
}
