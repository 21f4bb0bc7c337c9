package cluster

// DeviceState is what a fence device answered that was asked for the state of
// its plug. On has no meaning when the attempt has an Error.
type DeviceState struct {
	Attempt
	On   bool `json:"on"`
	Exit int  `json:"exit"` // the agent's exit status; -1: it was killed, or not run
	// NoStatus is set if the agent has no status action. On is then meaningless.
	NoStatus bool `json:"no_status,omitempty"`
}
