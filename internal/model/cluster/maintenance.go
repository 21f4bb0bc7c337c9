package cluster

// Maintenance is the phase of maintenance mode. It is empty in normal operation.
type Maintenance string

// The phases of maintenance mode. No service starts or recovers in any of them.
const (
	EnteringMaintenance Maintenance = "entering"
	InMaintenance       Maintenance = "on"
	LeavingMaintenance  Maintenance = "leaving"
)

// Notice describes the phase to an administrator. It is empty in normal operation.
func (m Maintenance) Notice() string {
	switch m {
	case EnteringMaintenance:
		return "maintenance mode is being turned on; do not interrupt the network yet"
	case InMaintenance:
		return "maintenance mode is on; fencing, monitoring and recovery are suspended"
	case LeavingMaintenance:
		return "maintenance mode is ending; services start after every node has reported or has been fenced"
	}
	return ""
}
