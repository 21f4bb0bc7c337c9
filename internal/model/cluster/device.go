package cluster

// DeviceState is a fence device's response to a power status query. On is meaningless if Attempt.Error is
// set.
type DeviceState struct {
	Attempt
	On   bool `json:"on"`
	Exit int  `json:"exit"` // the agent's exit status; -1 if it was killed or not run
	// NoStatus is set if the agent has no status action. On is then meaningless.
	NoStatus bool `json:"no_status,omitempty"`
	// Rejected is set if the device has refused the password, now or recently.
	Rejected bool `json:"-"`
}
