package lab

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// editedCluster has three nodes, whose administrators edit cluster.conf at the same time.
type editedCluster struct {
	*story
	host3 *Host
}

func newEditedCluster(t *testing.T, derivedKey bool) editedCluster {
	l := start(t, 3, append(programs(t), "../../../bin/luci")...)
	l.DerivedKey = derivedKey
	c := editedCluster{&story{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}, l.Hosts[2]}
	text := strings.NewReplacer(`clean_start="0" post_fail_delay="0" post_join_delay="6"`, `post_join_delay="120"`, `token="2000"`, `token="5000"`,
		`status_poll_interval="2"`, `status_poll_interval="10"`).Replace(serviceConf(l.Hosts, `<service name="first"/>`))
	for _, h := range l.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	c.join(t, c.Hosts...)
	return c
}

// join starts cmand where it does not run, and waits until those hosts are ready.
func (c editedCluster) join(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		must(t, h.Ensure(t.Context(), "cmand"))
	}
	awaitOnEach(t, fmt.Sprintf(`[ $(clustat -x | grep -c 'rgmanager="1"') = %d ]`, len(hosts)), hosts...)
}

func (c editedCluster) stop(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		try(t, h, "pkill", "-TERM", "-x", "cmand") // it may have stopped already
	}
	for _, h := range hosts {
		awaitScript(t, h, "! pgrep -x -r R,S,D 'cmand|corosync'")
	}
}

// activeOn returns the configuration that a member uses.
func activeOn(t *testing.T, h *Host) (version int, text string) {
	t.Helper()
	active, err := apiOf(h).Config(t.Context(), 0)
	must(t, err)
	return active.Version, string(active.Text)
}

// wantActive checks that the active configuration has some strings. It must lack those that begin with "!".
func (c editedCluster) wantActive(t *testing.T, parts ...string) {
	t.Helper()
	_, text := activeOn(t, c.host2)
	for _, part := range parts {
		if part, absent := strings.CutPrefix(part, "!"); strings.Contains(text, part) == absent {
			t.Errorf("the active configuration has %s: %v; want %v", part, absent, !absent)
		}
	}
}

func awaitStarted(t *testing.T, h *Host, service string) {
	t.Helper()
	awaitScript(t, h, "clustat | grep '^ "+service+" .* started'")
}

// wantExit runs a script, and checks its exit status and parts of its output.
func wantExit(t *testing.T, h *Host, script string, exit int, parts ...string) {
	t.Helper()
	out := try(t, h, "sh", "-ec", script)
	checkResult(t, h.Name+"# "+script, out.Exit, out.Stdout+out.Stderr, exit, parts...)
}

func checkResult(t *testing.T, what string, exit int, output string, wantExit int, parts ...string) {
	t.Helper()
	matches := exit == wantExit
	for _, part := range parts {
		part, absent := strings.CutPrefix(part, "!")
		matches = matches && strings.Contains(output, part) != absent
	}
	if !matches {
		t.Errorf("%s\n%sexit status %d; want %d and %q", what, output, exit, wantExit, parts)
	}
}

// activation is a way to activate a file on a member. Only the API is told the base.
type activation struct{ name, script string }

var activations = []activation{
	{"ccs", "ccs -f $f -h localhost --sync --activate"},
	{"ccs_tool", "ccs_tool update $f"},
	{"cman_tool", "cp $f " + confFile + "; cman_tool version -r"},
	{"api", ""},
}

// do raises the file's version above the active one, and activates the file.
func (a activation) do(t *testing.T, h *Host, file string, base int) (exit int, output string) {
	t.Helper()
	version, _ := activeOn(t, h)
	run(t, h, "ccs", "-f", file, "--setversion", strconv.Itoa(version+1))
	if a.script != "" {
		out := try(t, h, "sh", "-ec", "f="+file+"; "+a.script)
		return out.Exit, out.Stdout + out.Stderr
	}
	text, err := h.ReadFile(file)
	must(t, err)
	answer, err := apiOf(h).UpdateFrom(t.Context(), strconv.Itoa(base), file, []byte(text))
	must(t, err)
	if refusal := answer.Problem + strings.Join(answer.Faults, "\n"); refusal != "" {
		return 1, refusal
	}
	return 0, strings.Join(answer.UndoWarnings(), "\n")
}

// step runs a case on three members whose files are active. Each case uses names of its own.
func (c editedCluster) step(t *testing.T, name string, do func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		c.join(t, c.Hosts...)
		_, text := activeOn(t, c.host2)
		for _, h := range c.Hosts {
			shell(t, h, "rm -f "+confFile+"-*")
			must(t, h.WriteFile(confFile, text, 0o640))
		}
		do(t)
	})
}

// TestStaleEdits activates old texts in each way. None may undo a newer one silently.
func TestStaleEdits(t *testing.T) {
	prereq.Long(t)
	c := newEditedCluster(t, false)
	c.step(t, "a copy lacks a running guest", c.copyLacksGuest)
	c.step(t, "a node without cmand has missed a change", c.editWithoutCmand)
	for i, a := range activations {
		c.step(t, a.name+": a copy lacks a running service", func(t *testing.T) { c.copyLacks(t, a, "service", "service:", "") })
		c.step(t, a.name+": a copy lacks a fence device", func(t *testing.T) { c.copyLacks(t, a, "fencedev", "fencedevice ", "agent=fence_kdump") })
		c.step(t, a.name+": a copy has an earlier value", func(t *testing.T) { c.copyHasEarlierValue(t, a, 130+i) })
		c.step(t, a.name+": an update replaces a pending edit", func(t *testing.T) { c.replacePendingEdit(t, a) })
	}
	c.step(t, "a forgotten activation", c.forgetActivation)
}

func (c editedCluster) copyLacksGuest(t *testing.T) {
	must(t, c.host2.Define(t.Context(), Guest{Name: "web", Unit: 1}))
	shell(t, c.host1, "ccs --getconf >/root/copy; ccs -f /root/copy --addfailoverdomain mine; ccs -f /root/copy --addfailoverdomain mine2")
	shell(t, c.host2, "virsh start web && ccs --addvm web --activate")
	awaitStarted(t, c.host1, "vm:web")
	eventually(t, time.Minute, "web counts", counts(t, c.host2, "web"))
	wantExit(t, c.host1, "ccs -f /root/copy -h localhost --sync --activate", 0, "undone an earlier change: vm:web added", "left running")
	c.wantActive(t, `!"web"`, `"mine"`)
	awaitCheck(t, c.host1, "web would not fail over")
	eventually(t, time.Minute, "web still counts", counts(t, c.host2, "web"))
	run(t, c.host2, "virsh", "destroy", "web")
}

func (c editedCluster) editWithoutCmand(t *testing.T) {
	c.stop(t, c.host3)
	run(t, c.host1, "ccs", "--change", "rm", "status_poll_interval=11")
	wantExit(t, c.host3, "ccs --addvm x autostart=0 --sync --activate", 1, "is based on version", "status_poll_interval 10 -> 11")
	c.wantActive(t, `status_poll_interval="11"`, `!"x"`)

	c.join(t, c.Hosts...)
	wantExit(t, c.host3, "ccs --sync --activate", 1, "never activated", "vm:x added")
	wantExit(t, c.host3, "ccs --addvm x autostart=0 --sync --activate", 0)
	c.wantActive(t, `status_poll_interval="11"`, `"x"`)
}

// copyLacks adds an object with the option --addKIND after a copy was made.
func (c editedCluster) copyLacks(t *testing.T, a activation, kind, prefix, attributes string) {
	name := kind + "-" + a.name
	base, _ := activeOn(t, c.host1)
	shell(t, c.host1, "ccs --getconf >/root/copy; ccs -f /root/copy --addfailoverdomain own-"+name)
	shell(t, c.host2, fmt.Sprintf("ccs --add%s %s %s --activate", kind, name, attributes))
	if kind == "service" {
		awaitStarted(t, c.host1, prefix+name)
	}
	exit, output := a.do(t, c.host1, "/root/copy", base)
	cause := prefix + name + " added"
	switch {
	case a.name == "api":
	case kind == "service":
		cause = "It would stop " + prefix + name
	default: // it stops nothing
		checkResult(t, a.name, exit, output, 0, "has undone an earlier change", cause)
		c.wantActive(t, `!"`+name+`"`, "own-"+name)
		return
	}
	checkResult(t, a.name, exit, output, 1, cause, "ccs_tool update --force")
	c.wantActive(t, `"`+name+`"`, "!own-"+name)
}

func (c editedCluster) copyHasEarlierValue(t *testing.T, a activation, value int) {
	base, _ := activeOn(t, c.host1)
	shell(t, c.host1, "ccs --getconf >/root/copy; ccs -f /root/copy --addfailoverdomain value-"+a.name)
	run(t, c.host2, "ccs", "--change", "fence_daemon", fmt.Sprint("post_join_delay=", value))
	change := fmt.Sprint("post_join_delay 120 -> ", value)
	exit, output := a.do(t, c.host1, "/root/copy", base)
	if a.name == "api" {
		checkResult(t, a.name, exit, output, 1, fmt.Sprint("is based on version ", base), change)
		return
	}
	checkResult(t, a.name, exit, output, 0, "has undone an earlier change", change)
	c.wantActive(t, `post_join_delay="120"`, "value-"+a.name)
}

func (c editedCluster) replacePendingEdit(t *testing.T, a activation) {
	name := "db-" + a.name
	base, _ := activeOn(t, c.host2)
	run(t, c.host1, "ccs", "--addvm", name, "autostart=0")
	shell(t, c.host2, "ccs --getconf >/root/current; ccs -f /root/current --addfailoverdomain other-"+a.name)
	exit, output := a.do(t, c.host2, "/root/current", base)
	checkResult(t, a.name, exit, output, 0, "!undone")
	wantExit(t, c.host1, "ccs --sync --activate", 1, "never activated", "vm:"+name+" added", confFile+"-replaced")
	wantExit(t, c.host1, "grep "+name+" "+confFile+"-replaced; ccs --addvm "+name+" autostart=0; ccs --sync --activate", 0, "!never activated")
	c.wantActive(t, name, "other-"+a.name)
}

func (c editedCluster) forgetActivation(t *testing.T) {
	const note = "has an edit that is not active yet: vm:forgotten added; run ccs --sync --activate"
	run(t, c.host1, "ccs", "--addvm", "forgotten", "autostart=0")
	wantExit(t, c.host1, "ccs --addvm forgotten autostart=0 --activate", 1, "Duplicate name", note)
	wantExit(t, c.host1, "ccs --prefer forgotten "+c.host2.ClusterName(), 1, note)
	wantExit(t, c.host1, "ccs --sync --activate; ccs --prefer forgotten "+c.host2.ClusterName(), 0, "!not active yet")
}

// TestEditingHabits edits cluster.conf as administrators of RHCS and their tools do. Nothing may be refused.
func TestEditingHabits(t *testing.T) {
	prereq.Long(t)
	c := newEditedCluster(t, false)
	// edit returns a script that adds an element to <rm> in a file, and raises the version.
	edit := func(file, element string) string {
		return fmt.Sprintf(`perl -pi -e 's|</rm>|%s$&|; s/config_version="\K\d+/$&+1/e' %s; `, element, file)
	}
	c.step(t, "an edit of the file or of a current copy", func(t *testing.T) {
		for i, command := range []string{"ccs_tool update " + confFile, "cman_tool version -r", "ccs_sync; cman_tool version -r", "ccs --sync --activate"} {
			for _, h := range c.Hosts {
				name := fmt.Sprint(h.Name, "-", i)
				wantExit(t, h, edit(confFile, `<service name="`+name+`"/>`)+command, 0, "!undone")
				awaitStarted(t, h, "service:"+name)
			}
		}
		wantExit(t, c.host2, "cp "+confFile+" /root/copy; "+edit("/root/copy", `<service name="copied"/>`)+"ccs_tool update /root/copy", 0, "!undone")
		wantExit(t, c.host3, `sed -i 's|<service name="host1-0"/>||' `+confFile+"; "+edit(confFile, "")+"ccs_tool update "+confFile, 0, "!undone")
		c.wantActive(t, "!host1-0", "host2-0", "host3-3", "copied")
		c.wantNothingLost(t)
	})
	for i, file := range []string{"/root/generated", confFile} {
		c.step(t, "a generated file in "+file, func(t *testing.T) {
			generate := func(script string) string {
				version, _ := activeOn(t, c.host1)
				return fmt.Sprintf("sed '%s' /root/template >%s; ccs -f %[2]s --setversion %d; ccs_tool update %[2]s", script, file, version+1)
			}
			name, value := fmt.Sprint("generated", i), strconv.Itoa(121+i)
			shell(t, c.host1, "ccs --getconf >/root/template")
			wantExit(t, c.host1, generate(`s/post_join_delay="120"/post_join_delay="`+value+`"/`), 0, "!undone")
			wantExit(t, c.host1, generate(""), 0, "undone an earlier change", "post_join_delay 120 -> "+value)
			wantExit(t, c.host1, generate(`s|</rm>|<service name="`+name+`"/>&|`), 0, "!undone")
			awaitStarted(t, c.host1, "service:"+name)
			wantExit(t, c.host1, generate(""), 1, "It would stop service:"+name, "service:"+name+" removed") // a colleague's stale copy looks the same
			awaitStarted(t, c.host1, "service:"+name)
			wantExit(t, c.host1, "clusvcadm -d "+name+"; "+generate(""), 0, "service:"+name)
			c.wantActive(t, `post_join_delay="120"`, "!"+name)
			c.wantNothingLost(t)
		})
	}
	c.step(t, "a script of ccs", func(t *testing.T) {
		for i, ccs := range []string{"ccs", "ccs -h " + c.host3.ClusterName()} {
			script := `$ccs --addfailoverdomain d$n ordered; $ccs --addfailoverdomainnode d$n ` + c.host1.ClusterName() + `
				$ccs --addservice script$n domain=d$n; $ccs --addvm gone$n; $ccs --sync; $ccs --setrm status_poll_interval=2$n; $ccs --rmservice host2-$n
				$ccs --addvm also$n; $ccs --rmvm also$n; $ccs --sync --activate; $ccs --rmvm gone$n --sync --activate; $ccs --checkconf`
			wantExit(t, c.host1, fmt.Sprintf("ccs='%s'; n=%d; %s", ccs, i, script), 0, "!undone", "All nodes in sync")
			c.wantActive(t, fmt.Sprint("script", i), fmt.Sprint("!host2-", i), "!gone", "!also")
			c.wantNothingLost(t)
		}
	})
}

// wantNothingLost checks that no node would refuse its next edit.
func (c editedCluster) wantNothingLost(t *testing.T) {
	t.Helper()
	for _, h := range c.Hosts {
		wantExit(t, h, "! cat "+confFile+"-lost", 0)
	}
}

// TestOlderFileIsIgnored copies an older cluster.conf back, on a running and on a stopped cluster.
func TestOlderFileIsIgnored(t *testing.T) {
	prereq.Long(t)
	c := newEditedCluster(t, false)
	shell(t, c.host1, "cp "+confFile+" "+SharedDir+"/older")
	const restore = "cp " + SharedDir + "/older " + confFile
	const edit = "ccs --addfailoverdomain d; ccs --setversion 100; ccs --sync --activate"
	change := func(t *testing.T, value string) {
		run(t, c.host1, "ccs", "--change", "rm", "status_poll_interval="+value)
	}
	c.step(t, "no edit", func(t *testing.T) {
		change(t, "11")
		wantExit(t, c.host1, restore+"; "+edit, 1, "has version 1, but version 2 was active", "ccs_sync -f")
		c.wantActive(t, `status_poll_interval="11"`)
	})
	c.step(t, "no edit on a stopped cluster", func(t *testing.T) {
		change(t, "12")
		c.stop(t, c.Hosts...)
		wantExit(t, c.host1, restore+"; "+edit, 1, "has version 1, but version")
		wantExit(t, c.host2, "ccs -f "+SharedDir+"/older -h localhost --sync --activate", 1, "would undo version", "ccs_sync -f")
		c.join(t, c.Hosts...)
		c.wantActive(t, `status_poll_interval="12"`)
	})
	c.step(t, "a stale node of a stopped cluster", func(t *testing.T) {
		c.stop(t, c.host3)
		change(t, "13")
		c.stop(t, c.Hosts...)
		wantExit(t, c.host3, "ccs --addvm x autostart=0; ccs --addvm y autostart=0 --sync --activate", 1, "would undo version")
		wantExit(t, c.host1, "ccs --addvm a autostart=0 --sync --activate; ccs --addvm b autostart=0 --activate", 0)
		c.join(t, c.Hosts...)
		c.wantActive(t, `status_poll_interval="13"`, `"a"`, `"b"`, `!"x"`)
		wantExit(t, c.host3, "ccs --sync --activate", 1, "never activated")
	})
	c.step(t, "no boot", func(t *testing.T) {
		change(t, "14")
		c.stop(t, c.Hosts...)
		for _, h := range c.Hosts {
			shell(t, h, restore+"; : >/var/log/cmand.log")
		}
		c.join(t, c.Hosts...)
		c.wantActive(t, `status_poll_interval="14"`)
		wantExit(t, c.host2, "grep 'is older than the last active' /var/log/cmand.log", 0, "ccs_sync -f")
	})
	c.step(t, "ccs_sync installs it", func(t *testing.T) {
		c.stop(t, c.Hosts...)
		run(t, c.host1, "ccs_sync", "-f", SharedDir+"/older")
		for range 2 {
			c.join(t, c.Hosts...)
			c.wantActive(t, `config_version="1"`, `status_poll_interval="10"`)
			c.stop(t, c.Hosts...)
		}
		c.join(t, c.Hosts...)
		wantExit(t, c.host3, "ccs --addfailoverdomain again --activate; ccs --change rm status_poll_interval=15", 0, "!undone")
		c.wantNothingLost(t)
	})
	c.step(t, "the file of another cluster", func(t *testing.T) {
		c.stop(t, c.Hosts...)
		for _, h := range c.Hosts {
			shell(t, h, "sed s/examplecluster/another/ "+SharedDir+"/older >"+confFile)
		}
		c.join(t, c.Hosts...)
		c.wantActive(t, `name="another"`, `config_version="1"`)
		wantExit(t, c.host1, "ccs --addfailoverdomain d --activate", 0)
	})
}

// TestLaterHostGetsTheKey starts from copied files without a key, and then reinstalls a host in the same way.
func TestLaterHostGetsTheKey(t *testing.T) {
	prereq.Long(t)
	began := time.Now()
	c := newEditedCluster(t, true)
	must(t, c.host1.Define(t.Context(), Guest{Name: "web", Unit: 1}))
	shell(t, c.host1, "virsh start web && ccs --addvm web --activate")
	eventually(t, time.Minute, "web counts", counts(t, c.host1, "web"))
	watch := c.Watch("web")
	key := c.awaitRandomKey(t)

	c.stop(t, c.host3)
	shell(t, c.host3, "rm -rf "+authkey+"* /var/lib/cmand/* /run/cluster/authkey")
	shell(t, c.host3, `setsid sh -c 'until cmand || [ $? = 78 ]; do sleep 1; done' </dev/null >>/var/log/cmand.log 2>&1 &`) // as its unit does
	awaitScript(t, c.host3, "grep 'this host has no key file; run ccs_sync on a member' /var/log/cmand.log")
	wantExit(t, c.host2, "ccs_sync -w", 0)
	awaitNodes(t, c.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate")
	if c.keys(t, c.Hosts...) != key {
		t.Error("the key has changed again")
	}
	c.join(t, c.Hosts...)
	wantExit(t, c.host3, "ccs --addfailoverdomain d --activate", 0)
	c.wantNothingLost(t)
	seen, err := watch.Stop()
	must(t, err)
	checkOneRun(t, seen)
	c.notFenced(t, began)
}
