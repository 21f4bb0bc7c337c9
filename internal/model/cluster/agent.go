package cluster

// AgentState is the state of a guest's qemu-guest-agent. The empty value means that it is not known.
type AgentState string

// The states of a guest agent.
const (
	AgentNoChannel    AgentState = "no-channel"   // the VM's definition has no channel for it
	AgentDisconnected AgentState = "disconnected" // the guest is booting, or does not run the agent
	AgentConnected    AgentState = "connected"    // it has not answered since it connected
	AgentAnswering    AgentState = "answering"
	AgentSilent       AgentState = "silent" // it is connected, and has stopped answering
)

// Describe returns the state for an administrator.
func (a AgentState) Describe() string {
	switch a {
	case AgentNoChannel:
		return "the VM has no agent channel, so a hang is not detected"
	case AgentDisconnected:
		return "not connected, so a hang is not detected"
	case AgentConnected:
		return "connected, but has not answered yet"
	case AgentSilent:
		return "has stopped answering"
	}
	return string(a)
}

// GuestSample is the result of one ping of a guest agent. The zero value shows nothing, as for a paused guest.
type GuestSample struct {
	// Agent is AgentSilent for any ping that has timed out, and never AgentConnected.
	Agent AgentState
	// Activity changes with each disk request, each sent packet and each new QEMU. It is set only for a silent agent,
	// and only if nothing on the host can explain the silence.
	Activity string
}
