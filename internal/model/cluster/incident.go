package cluster

// Incident describes a service that should be running, but is down, impaired or in an unknown state. A VM also has
// one while its stop outlasts the timeout.
type Incident struct {
	Kind  IncidentKind `json:"kind"`
	Cause string       `json:"cause"`
}

// IncidentKind classifies an Incident.
type IncidentKind string

// The kinds of incidents. Only IncidentDown states that the service is not running.
const (
	IncidentDown     IncidentKind = "down"
	IncidentBlocked  IncidentKind = "blocked"  // the service may still be running on a node whose state is unknown
	IncidentFailed   IncidentKind = "failed"   // the service failed to stop
	IncidentImpaired IncidentKind = "impaired" // a VM is paused, restarts in a loop, or has lost its storage or network
	IncidentDegraded IncidentKind = "degraded" // a non-critical resource failed
	IncidentStopping IncidentKind = "stopping" // the requested stop of a VM has outlasted its timeout
	IncidentStopped  IncidentKind = "stopped"  // a step of a rolling reboot has failed; see RebootPlan
)

// Describe returns the incident of a service as a sentence.
func (i Incident) Describe(service string) string {
	if i.Kind == IncidentFailed {
		return service + " failed to stop: " + i.Cause
	}
	return service + " is " + string(i.Kind) + ": " + i.Cause
}

// StopsSlowly reports whether the stop of a service has outlasted its timeout, and waits for the guest.
func (s Service) StopsSlowly() bool { return s.Incident != nil && s.Incident.Kind == IncidentStopping }
