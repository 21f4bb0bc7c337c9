package lab

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Procedures of libvirt's remote protocol.
const (
	rpcDestroy  = 12
	rpcLookup   = 23
	rpcResume   = 28
	rpcShutdown = 33
	rpcSuspend  = 34
	rpcCreate   = 196
	rpcPivot    = 237
	rpcPrepare  = 303
	rpcPerform  = 305
	rpcFinish   = 306
	rpcConfirm  = 307
	rpcCopy     = 345
)

// rpcEvent is a call to a libvirtd, or its reply.
type rpcEvent struct {
	procedure uint32
	reply     bool
	remote    bool // the client is sshd
}

// tapLibvirt relays the new connections to a host's libvirtd, and calls `see` before it passes a message on. The
// returned function gives libvirtd its socket back. Existing connections stay relayed.
func tapLibvirt(t *testing.T, h *Host, see func(rpcEvent)) (remove func()) {
	t.Helper()
	socket := h.Path("/run/libvirt/libvirt-sock")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket + ".tap"})
	allSucceed(t, err, os.Link(socket, socket+".real"), os.Rename(socket+".tap", socket))
	go func() {
		for {
			client, err := l.AcceptUnix()
			if err != nil {
				return
			}
			server, err := net.Dial("unix", socket+".real")
			if err != nil {
				client.Close()
				continue
			}
			remote := strings.HasPrefix(peerName(client), "sshd")
			go relayRPC(server, client, func(procedure uint32) { see(rpcEvent{procedure, false, remote}) })
			go relayRPC(client, server, func(procedure uint32) { see(rpcEvent{procedure, true, remote}) })
		}
	}()
	return sync.OnceFunc(func() {
		allSucceed(t, os.Link(socket+".real", socket+".tap"), os.Rename(socket+".tap", socket))
		l.SetUnlinkOnClose(false)
		l.Close()
		os.Remove(socket + ".real")
	})
}

func peerName(c *net.UnixConn) string {
	var name []byte
	if raw, err := c.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				name, _ = os.ReadFile(fmt.Sprintf("/proc/%d/comm", peer.Pid))
			}
		})
	}
	return string(name)
}

func relayRPC(to, from net.Conn, see func(procedure uint32)) {
	defer to.Close()
	for {
		message := make([]byte, 4)
		if _, err := io.ReadFull(from, message); err != nil {
			return
		}
		message = append(message, make([]byte, binary.BigEndian.Uint32(message)-4)...)
		if _, err := io.ReadFull(from, message[4:]); err != nil {
			return
		}
		see(binary.BigEndian.Uint32(message[12:]))
		if _, err := to.Write(message); err != nil {
			return
		}
	}
}

// phase is a point in a migration.
type phase string

const (
	preparation   phase = "preparation"    // the target has a QEMU, and the source does not know that yet
	transfer      phase = "transfer"       // a part of the memory has been sent
	beforeFinish  phase = "before finish"  // the source has sent all memory, and is paused
	finishOnWire  phase = "finish sent"    // the finish call has left the source, and its packet was lost once
	finishArrived phase = "finish arrived" // the target has the call, and has not executed it
	resumed       phase = "resumed"        // the target has resumed the guest, and has not replied
	afterReply    phase = "after reply"    // the source has the reply, and has not ended its copy
)

var (
	switchoverPhases = []phase{beforeFinish, finishOnWire, finishArrived, resumed, afterReply}
	allPhases        = append([]phase{preparation, transfer}, switchoverPhases...)
)

// holdMigration begins a migration, and returns when it has reached a phase. It stays there until `release` is called,
// except that a transfer continues for seconds.
func holdMigration(t *testing.T, vm string, from, to *Host, at phase) (release func()) {
	t.Helper()
	reached, released := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(reached) })
	holdIf := func(there bool) {
		if there {
			arrive()
			<-released
		}
	}
	var performed atomic.Bool
	untapSource := tapLibvirt(t, from, func(e rpcEvent) {
		if e.procedure == rpcPerform && e.reply {
			performed.Store(true)
		}
		holdIf(at == beforeFinish && e.procedure == rpcPerform && e.reply || at == afterReply && e.procedure == rpcConfirm && !e.reply)
	})
	defer untapSource()
	untapTarget := tapLibvirt(t, to, func(e rpcEvent) {
		switch at {
		case preparation:
			holdIf(e.procedure == rpcPrepare && e.reply)
		case finishOnWire: // the source sends the call when it has this reply
			holdIf(e.procedure == rpcLookup && e.reply && e.remote && performed.Load())
		case finishArrived, resumed:
			holdIf(e.procedure == rpcFinish && e.reply == (at == resumed))
		}
	})
	defer untapTarget()
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	run(t, from, "virsh", "migrate-setspeed", vm, map[bool]string{true: "1", false: "10000"}[at == transfer])
	shell(t, from, fmt.Sprintf("setsid clusvcadm -M vm:%s -m %s </dev/null >>/var/log/migrations.log 2>&1 &", vm, to.ClusterName()))
	if at == transfer {
		awaitTransfer(t, from, vm)
		return release
	}
	select {
	case <-reached:
	case <-time.After(vmDeadline):
		t.Fatalf("the migration has not reached its phase:\n%s", try(t, from, "cat", "/var/log/migrations.log").Stdout)
	}
	if at != finishOnWire {
		return release
	}
	run(t, to, "nft", "add table ip lossy; add chain ip lossy in { type filter hook input priority 0; }; add rule ip lossy in tcp dport 22 counter drop")
	release()
	awaitScript(t, from, "grep -q sent /run/cluster/migrations/*")
	return func() {
		if to.On() {
			try(t, to, "nft", "delete table ip lossy") // a boot has removed it
		}
	}
}

// closeSSH shuts down the outgoing SSH connections of a process, and returns their number.
func closeSSH(t *testing.T, p Process) int {
	return closeConnections(t, p, func(peer unix.Sockaddr) bool {
		address, ok := peer.(*unix.SockaddrInet4)
		return ok && address.Port == 22
	})
}

func closeConnections(t *testing.T, p Process, to func(peer unix.Sockaddr) bool) (n int) {
	process, err := unix.PidfdOpen(p.pid, 0)
	must(t, err)
	defer unix.Close(process)
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.pid))
	for _, entry := range open {
		number, _ := strconv.Atoi(entry.Name())
		fd, err := unix.PidfdGetfd(process, number, 0)
		if err != nil {
			continue // it has been closed
		}
		peer, _ := unix.Getpeername(fd)
		if to(peer) && unix.Shutdown(fd, unix.SHUT_RDWR) == nil {
			n++
		}
		unix.Close(fd)
	}
	return n
}
