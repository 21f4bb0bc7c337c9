package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// pingQueueTime is how long a ping may wait behind those of other guests that do not answer.
const pingQueueTime = time.Minute

// Ready returns why a booting guest is not ready, or nil.
func (h *Host) Ready(ctx context.Context, svc conf.Service) error {
	if program := svc.Guest().ReadyProgram; program != "" {
		return runCheck(ctx, svc, "ready_program", program)
	}
	domain, err := query(ctx, h.at(svc.Name)[0].state, svc.Name+"/channel", withDomain(svc.Name, liveDomain))
	switch {
	case err != nil || domain.AgentConnected():
		return err
	case domain.HasAgentChannel():
		return errors.New("the guest agent has not connected")
	}
	return errors.New("the VM has no channel org.qemu.guest_agent.0; add it, or use ready_program")
}

// PingGuest gives a guest agent some whole seconds to answer. Any failure of libvirt yields a sample that shows nothing.
func (h *Host) PingGuest(ctx context.Context, name string, timeout time.Duration) cluster.GuestSample {
	c := h.at(name)[0]
	sample, _ := queryWithin(ctx, c.agent, pingQueueTime, name, withDomain(name, func(d *libvirt.Domain) (s cluster.GuestSample, _ error) {
		// A thread that sleeps in a disk request shows that the guest waits for the host.
		if s.Agent = ping(d, timeout); s.Agent == cluster.AgentSilent && len(c.blockedThreads(name)) == 0 {
			s.Activity = activity(d, name)
		}
		return s, nil
	}))
	return sample
}

// channelState returns whether the agent of a running guest is connected. The result is empty in any other state.
func channelState(d *libvirt.Domain) cluster.AgentState {
	if state, _, err := d.GetState(); err != nil || state != libvirt.DOMAIN_RUNNING {
		return ""
	}
	switch domain, err := liveDomain(d); {
	case err != nil:
		return ""
	case domain.AgentConnected():
		return cluster.AgentConnected
	case domain.HasAgentChannel():
		return cluster.AgentDisconnected
	}
	return cluster.AgentNoChannel
}

func ping(d *libvirt.Domain, timeout time.Duration) cluster.AgentState {
	if state := channelState(d); state != cluster.AgentConnected {
		return state
	}
	// Only a raw command has a timeout of its own. libvirt's other agent calls can wait forever.
	began := time.Now()
	_, err := d.QemuAgentCommand(`{"execute":"guest-ping"}`, libvirt.DomainQemuAgentCommandTimeout(timeout.Seconds()), 0)
	unanswered := hasCode(err, libvirt.ERR_AGENT_UNRESPONSIVE) || hasCode(err, libvirt.ERR_AGENT_COMMAND_TIMEOUT)
	if err == nil {
		return cluster.AgentAnswering
	}
	switch state := channelState(d); {
	case state != cluster.AgentConnected:
		return state
	case hasCode(err, libvirt.ERR_INTERNAL_ERROR) || hasCode(err, libvirt.ERR_AGENT_COMMAND_FAILED): // the agent has refused
		return cluster.AgentAnswering
	case unanswered && time.Since(began) > timeout/2: // libvirt fails at once if its own end of the channel is broken
		return cluster.AgentSilent
	}
	return ""
}

// activity returns cluster.GuestSample.Activity. It is empty if the VM has a job, or a device whose use is not counted.
func activity(d *libvirt.Domain, name string) string {
	if requireIdleMonitor(d) != nil {
		return ""
	}
	if job, err := d.GetJobStats(0); err != nil || job.Type != libvirt.DOMAIN_JOB_NONE {
		return ""
	}
	domain, err := liveDomain(d)
	if err != nil || len(domain.HostDevices)+len(domain.Filesystems) > 0 || blockJob(d, name, domain.Disks) != "" {
		return ""
	}
	count, err := countUse(d, domain)
	if err != nil {
		return ""
	}
	return fmt.Sprint(domain.ID, "/", count)
}

// countUse adds up the disk requests that a guest has completed, and the packets that it has sent.
func countUse(d *libvirt.Domain, domain domxml.Domain) (count int64, _ error) {
	for _, disk := range domain.Disks {
		stats, err := d.BlockStats(disk.Target.Dev)
		if err == nil {
			count += stats.RdReq + stats.WrReq
		} else if removable := disk.Device == "cdrom" || disk.Device == "floppy"; !removable {
			return 0, err
		}
	}
	for _, i := range domain.Interfaces {
		stats, err := d.InterfaceStats(i.MAC.Address)
		if err != nil {
			return 0, err
		}
		count += stats.TxPackets
	}
	return count, nil
}
