package simhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Inside is the state of a guest's operating system.
type Inside string

// The states of a guest. Only Panicked is a hang.
const (
	Working      Inside = ""
	Panicked     Inside = "panic"
	AgentStopped Inside = "no-agent"
	AgentStuck   Inside = "stuck-agent" // in a guest that sends packets
)

// IsReady reports whether a VM runs on this host and has booted.
func (h *Host) IsReady(service string) bool {
	r := h.Runs[service]
	return r != nil && h.w.Now() >= r.Since+h.w.BootTime[service]
}

// Ready returns an error until a guest has booted.
func (h Hypervisor) Ready(_ context.Context, svc conf.Service) (err error) {
	failure := h.onState("ready", svc.FullName(), func() {
		if !h.IsReady(svc.FullName()) {
			err = errors.New("the guest is booting")
		}
	})
	return cmp.Or(failure, err)
}

// PingGuest pings a guest agent. A guest that waits for its storage looks like a hung one.
func (h Hypervisor) PingGuest(_ context.Context, name string, _ time.Duration) (s cluster.GuestSample) {
	service := vmPrefix + name
	h.onState("ping", service, func() {
		switch r := h.Runs[service]; {
		case r == nil || r.Health.Fault != "":
		case r.Inside == AgentStopped:
			s.Agent = cluster.AgentDisconnected
		case r.Inside == Panicked || h.Broken(service, "storage"):
			if s.Agent = cluster.AgentSilent; r.Job == "" {
				s.Activity = fmt.Sprint(r.Since, r.InsideSince)
			}
		case r.Inside == AgentStuck:
			s = cluster.GuestSample{Agent: cluster.AgentSilent, Activity: fmt.Sprint(h.w.Now())}
		default:
			s.Agent = cluster.AgentAnswering
		}
	})
	return s
}

// KeepScreenshot names a file.
func (h Hypervisor) KeepScreenshot(_ context.Context, name string) (string, error) {
	return "/screenshots/" + name + ".png", nil
}

// ShutItselfDown reports whether the last run of a VM on this host has ended with PowerOffGuest.
func (h Hypervisor) ShutItselfDown(_ context.Context, name string) bool {
	h.w.Lock()
	defer h.w.Unlock()
	return h.shutDown[vmPrefix+name]
}

// PowerOffGuest lets a guest shut itself down, and returns the state that libvirt would then report.
func (h *Host) PowerOffGuest(service string) cluster.VM {
	h.shutDown[service] = true
	return h.End(service, "shutdown")
}

// Control resets, pauses or resumes a guest. Like libvirt, it also resumes one that a disk move has paused.
func (h Hypervisor) Control(_ context.Context, name string, verb cluster.Verb) (err error) {
	failure := h.onState(string(verb), vmPrefix+name, func() {
		switch r := h.Runs[vmPrefix+name]; {
		case r == nil:
			err = errors.New("the VM is not running")
		case r.Health.Fault != "" && (r.Health.Fault != cluster.FaultSuspended || verb == cluster.Reset):
			err = errors.New("the VM is paused")
		case verb == cluster.Pause:
			r.Health.Fault, r.Health.Detail = cluster.FaultSuspended, "paused, user"
		case verb == cluster.Resume:
			r.Health = cluster.Health{OK: true}
		default:
			r.Inside = Working
		}
	})
	return cmp.Or(failure, err)
}
