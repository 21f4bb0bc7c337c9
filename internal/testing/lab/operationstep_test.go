package lab

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// operationStep is a point in a start, a stop or a disk move: a call of libvirt's hook, or a message to or from libvirtd.
type operationStep struct {
	name, hook string
	message    rpcEvent
}

func callStep(name string, procedure uint32) operationStep {
	return operationStep{name: name, message: rpcEvent{procedure: procedure}}
}

func replyStep(name string, procedure uint32) operationStep {
	return operationStep{name: name, message: rpcEvent{procedure: procedure, reply: true}}
}

func hookStep(hook string) operationStep { return operationStep{name: "hook " + hook, hook: hook} }

var (
	startSteps = []operationStep{callStep("request", rpcCreate), hookStep("prepare"), hookStep("start"), hookStep("started"), replyStep("reply", rpcCreate)}
	stopSteps  = []operationStep{callStep("button", rpcShutdown), callStep("destroy", rpcDestroy), hookStep("stopped"), hookStep("release"), replyStep("reply", rpcDestroy)}
	// In unseenPivot, QEMU has switched to the copy, and libvirt's state does not show that it has asked for that.
	unseenPivot = callStep("unseen pivot", rpcPivot)
	// forgottenPivot follows it by a moment, in which libvirt 9.0 writes a status file that it cannot read.
	forgottenPivot = callStep("forgotten pivot", rpcPivot)
	moveSteps      = []operationStep{callStep("request", rpcCopy), replyStep("copy", rpcCopy), callStep("pause", rpcSuspend), callStep("pivot", rpcPivot),
		unseenPivot, replyStep("pivoted", rpcPivot), callStep("resume", rpcResume)}

	stepFaults = []string{"cmand", "libvirtd", "SIGTERM cmand", "SIGTERM libvirtd", "short loss", "power cut"}
)

// operation is what a fault interrupts. A start and a stop are those of a relocation, so that the guest must run afterwards.
type operation string

const (
	vmStart  operation = "start"
	byVirsh  operation = "manual start"
	vmStop   operation = "stop"
	diskMove operation = "disk move"
)

// restartByVirsh is faster than the recovery that the cluster would begin. With an option, virsh makes the same call as cmand.
const restartByVirsh = "virsh 'destroy vm1; start --force-boot vm1'"

// stepHook blocks once in the call that /run/hold names.
const stepHook = `#!/bin/sh
[ "$2" = "$(cat /run/hold 2>/dev/null)" ] && mv /run/hold /run/held || exit 0
while [ -e /run/held ]; do sleep 0.1; done
`

// holdAt runs a command in the background, and returns when a host has reached a step. It stays there until `release`.
func holdAt(t *testing.T, h *Host, at operationStep, command string) (release func()) {
	t.Helper()
	begin := func() { shell(t, h, "setsid "+command+" </dev/null >>/var/log/operations.log 2>&1 &") }
	if at.hook != "" {
		allSucceed(t, h.WriteFile("/etc/libvirt/hooks/qemu.d/hold", stepHook, 0o755), h.WriteFile("/run/hold", at.hook, 0o644))
		begin()
		awaitScript(t, h, "[ -e /run/held ]")
		return sync.OnceFunc(func() { h.Remove("/run/held") }) // a power cut has removed it
	}
	reached, released := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(reached) })
	defer tapLibvirt(t, h, func(e rpcEvent) {
		if e == at.message {
			arrive()
			<-released
		}
	})()
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	for _, p := range h.Processes(Named("cmand")) { // the tap sees only new connections
		closeConnections(t, p, func(peer unix.Sockaddr) bool {
			address, ok := peer.(*unix.SockaddrUnix)
			return ok && strings.Contains(address.Name, "libvirt-sock")
		})
	}
	begin()
	select {
	case <-reached:
	case <-time.After(vmDeadline):
		t.Fatalf("the operation has not reached its step:\n%s", try(t, h, "cat", "/var/log/operations.log").Stdout)
	}
	return release
}

// strikeSteps strikes the host of an operation with each fault at each step.
func (l *switchoverLab) strikeSteps(t *testing.T, op operation, steps []operationStep, faults ...string) {
	for _, at := range steps {
		for _, what := range faults {
			l.step(t, fmt.Sprintf("%s/%s/%s", op, at.name, what), func(t *testing.T) { l.strikeStep(t, op, at, what) })
		}
	}
}

func (l *switchoverLab) strikeStep(t *testing.T, op operation, at operationStep, what string) {
	victim := l.awaitOwner(t)
	command, boots := "clusvcadm -r vm:vm1 -m "+l.peer(victim).ClusterName(), l.guest.checkHistory(t)
	switch op {
	case vmStart:
		victim = l.peer(victim)
	case byVirsh:
		command = restartByVirsh
	case diskMove:
		command = fmt.Sprintf("clusvcadm --move-disk vm:vm1 --disk hda --to %s/%d.img", sharePath(l.share.name), time.Now().Unix())
	}
	if op != byVirsh {
		awaitScript(t, victim, command+" --dry-run")
	}
	release := holdAt(t, victim, at, command)
	switched := at == unseenPivot || at == forgottenPivot
	if switched {
		job := regexp.MustCompile(`"copy-[^"]*"`).FindString(run(t, victim, "virsh", "qemu-monitor-command", "vm1", `{"execute":"query-jobs"}`))
		run(t, victim, "virsh", "qemu-monitor-command", "vm1", `{"execute":"job-complete","arguments":{"id":`+job+`}}`)
		awaitScript(t, victim, "! grep -q '<mirror' /run/libvirt/qemu/vm1.xml")
	}
	if at == forgottenPivot {
		run(t, victim, "sed", "-i", unreadableStatus, "/run/libvirt/qemu/vm1.xml")
	}
	l.inflict(t, victim, migrationFault{what: what}, release)
	l.awaitOwner(t) // before the repair of a lasting fault
	l.bringUp(t, l.Hosts...)
	l.awaitWhole(t)
	l.wantOneCopy(t)
	if op != diskMove {
		return
	}
	owner := l.awaitOwner(t)
	awaitScript(t, owner, "[ ! -e /run/cluster/disk-moves/vm1 ]")
	if mayRestart := switched || what == "power cut"; l.guest.checkHistory(t) > boots && !mayRestart {
		t.Error("the guest has restarted")
	}
	// A start on the other host shows whether the record names the image that has the last write.
	awaitScript(t, owner, "clusvcadm -r vm:vm1 -m "+l.peer(owner).ClusterName())
	l.awaitOwner(t)
	shell(t, owner, "! clustat --check | grep damaged")
}

func TestStepsOfAStart(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeSteps(t, vmStart, startSteps, stepFaults...)
}

func TestStepsOfAManualStart(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeSteps(t, byVirsh, startSteps, stepFaults...)
}

func TestStepsOfAStop(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeSteps(t, vmStop, stopSteps, stepFaults...)
}

func TestStepsOfADiskMove(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{mirrored: true})
	l.strikeSteps(t, diskMove, []operationStep{forgottenPivot}, "libvirtd")
	l.strikeSteps(t, diskMove, moveSteps, stepFaults...)
}
