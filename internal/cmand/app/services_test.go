package app

import (
	"testing"
	"time"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// A machine inside a service is read as one of its own is.
func TestMachineOfACall(t *testing.T) {
	svc, err := vmOf(resource.Call{Resource: "vm:a&b", Attrs: []conf.Attr{
		{Key: "name", Value: "a&b"}, {Key: "no_kill", Value: "yes"}, {Key: "status_program", Value: `ping -c1 "guest" <&-`}}})
	if err != nil {
		t.Fatal(err)
	}
	if svc.FullName() != "vm:a&b" || !svc.VM.NoKill || svc.VM.StatusProgram != `ping -c1 "guest" <&-` || svc.VM.StopTimeout != 2*time.Minute {
		t.Errorf("got %+v, %+v", svc, svc.VM)
	}
	if _, err := vmOf(resource.Call{Resource: "vm:"}); err == nil {
		t.Error("a machine without a name is read")
	}
}

// The node's agents know all types of the examples in docs/services.md.
func TestNodeAgents(t *testing.T) {
	agents, _, err := resource.Known(t.Context(), resource.AgentDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"service", "ip", "fs", "script", "vm", "postgres-8"} {
		if agents.Find(name) == nil {
			t.Errorf("no agent for %s", name)
		}
	}
}
