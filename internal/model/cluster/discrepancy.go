package cluster

// Discrepancy is a proven difference between a running QEMU and what libvirt or a path says. Unlike a Fault, it does not
// mean that the guest has stopped working. The zero value means that none is known.
type Discrepancy struct {
	Kind   DiscrepancyKind
	Detail string
}

// DiscrepancyKind classifies a Discrepancy.
type DiscrepancyKind string

// The kinds of discrepancies.
const (
	GuestForgotten DiscrepancyKind = "forgotten" // libvirtd calls the guest off
	DiskReplaced   DiscrepancyKind = "replaced"  // the path of a disk leads to another image
	DiskStale      DiscrepancyKind = "stale"     // the path of a disk works, but QEMU's handle does not

	ForgottenAndReplaced DiscrepancyKind = "forgotten_replaced"
)

// Forgotten reports whether libvirtd calls the guest off.
func (k DiscrepancyKind) Forgotten() bool { return k == GuestForgotten || k == ForgottenAndReplaced }

// Replaced reports whether the next start would use another image.
func (k DiscrepancyKind) Replaced() bool { return k == DiskReplaced || k == ForgottenAndReplaced }

// Damage is a past event that may have harmed the data of a VM. The node that has found it reports it until an
// administrator dismisses it.
type Damage struct {
	Service string `json:"service"`
	Text    string `json:"text"` // a sentence without its full stop
}
