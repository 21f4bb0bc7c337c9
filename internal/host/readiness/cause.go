package readiness

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// cause is a kind of problem with its wording. Programs compare the kind, also between releases. Only people read the
// wording, in which a lone verb stands for the error of another package.
type cause struct {
	kind   cluster.Cause
	format string
}

func (c cause) text(values ...any) string { return fmt.Sprintf(c.format, values...) }

func (c cause) problem(n cluster.Need, s cluster.Severity, check, command string, values ...any) *Problem {
	return &Problem{Need: n, Cause: c.kind, Severity: s, Check: check, Text: c.text(values...), Command: command}
}

var (
	// Any need, libvirt and the definition.
	causeUnmet               = cause{"unmet", "%s %s"}
	causeNotChecked          = cause{"not-checked", "cannot check %s: %v"}
	causeConfiguration       = cause{"configuration", "%v"}
	causeOutage              = cause{"outage", "%v"}
	causeDefinitionUnchecked = cause{"definition-unchecked", "the definition was not checked"}
	causeNoDefinition        = cause{"no-definition", "no definition is available (%v); if another node has one, wait for its copy with clusvcadm --sync %s; " +
		"otherwise define the VM on the node that will start it first"}
	causeBadDefinition    = cause{"bad-definition", "cannot use the definition: %v"}
	causeOtherName        = cause{"other-name", "the definition is for a VM named %q"}
	causeNameTaken        = cause{"name-taken", "a different VM (UUID %s) has the same name"}
	causeJob              = cause{"job", "%s"}
	causeUnwritable       = cause{"unwritable", "the file system of %s %s"}
	causeUnknownElement   = cause{"unknown-element", "<%s> is not checked; make sure that every node has what it refers to"}
	causeUnknownReference = cause{"unknown-reference", "%s is not checked; make sure that every node has it"}
	causeNoProgram        = cause{"no-program", "%s, which libvirt runs for the VM, is not installed"}

	// The VM's hardware.
	causeVirtiofs       = cause{"virtiofs", "the VM has a virtiofs device, which this node's virtiofsd cannot migrate"}
	causeNoUSB          = cause{"no-usb", "USB device %s is not connected"}
	causePassthrough    = cause{"passthrough", "PCI device %s is passed through"}
	causeGuestUnmet     = cause{"guest-unmet", "the running guest's %s %s"}
	causeGuestUnchecked = cause{"guest-unchecked", "cannot check the running guest's %s: %v"}
	causeTooManyCPUs    = cause{"too-many-cpus", "%d virtual CPUs exceed the limit of %d"}
	causeNoFirmware     = cause{"no-firmware", "UEFI firmware is not installed"}
	causeUnsupported    = cause{"unsupported", "the installed QEMU does not support the %s %s"}
	causeNoHugePages    = cause{"no-huge-pages", "fewer than %d huge pages of %d KiB are free"}
	causeDisplayPort    = cause{"display-port", "TCP port %s is in use, so the display would get an automatic port"}
	causeDisplayAddress = cause{"display-address", "%s is not an address of the node, so the display would listen on 127.0.0.1"}
	causeInUse          = cause{"in-use", "%s is in use"}

	// Networks.
	causeLoginTimeout   = cause{"login-timeout", "the SSH login to %s timed out"}
	causeLoginFailed    = cause{"login-failed", "cannot connect to %s: %v"}
	causeNatted         = cause{"natted", "network %q uses NAT and is private to each host, so the guest's clients cannot follow it to another node"}
	causeLinkDown       = cause{"link-down", "%s %s is down"}
	causeSpanningTree   = cause{"spanning-tree", "bridge %s uses STP, so a guest is unreachable for up to %.0f s after it migrates here"}
	causeTapDeleted     = cause{"tap-deleted", "%s has been deleted together with interface %s, so the guest cannot reach the network"}
	causeTapUnplugged   = cause{"tap-unplugged", "%s has left bridge %s, so the guest cannot reach the network"}
	causeNoLink         = cause{"no-link", "%s %s does not exist"}
	causeUplinkDown     = cause{"uplink-down", "%s %s is down, so %s on it cannot reach the network"}
	causeNoCarrier      = cause{"no-carrier", "interface %s has no carrier, so %s on it cannot reach the network"}
	causeDeadUplink     = cause{"dead-uplink", "%s, the uplink of bridge %s, has no carrier, so %s on this bridge cannot reach the network"}
	causeHotpluggedCard = cause{"hotplugged-card", "network card %s is not in the definition, so the guest loses it at its next start or failover"}

	// Storage.
	causeNotMounted      = cause{"not-mounted", "%s is missing, because %s is not mounted"}
	causeLeftOut         = cause{cluster.CauseLeftOut, "the node lacks the hot-plugged disk %s, which is in no definition"}
	causeDeletedImage    = cause{"deleted-image", "drive %s holds the deleted image %s"}
	causeNeedsPool       = cause{"needs-pool", "the VM was started outside the cluster, so it needs the logical pool %q, which would lock all its volumes; restart the VM"}
	causeKeepsLocks      = cause{"keeps-locks", "%v"}
	causeActivatable     = cause{"activatable", "%s is not active; a start or migration will try to activate it"}
	causeInactive        = cause{"inactive", "%s is not active"}
	causeNoAutostart     = cause{"no-autostart", "%s will not be active after a reboot"}
	causeOnePrimary      = cause{"one-primary", "%v"}
	causeSinglePath      = cause{"single-path", "%s"}
	causeUnshareable     = cause{"unshareable", "%v"}
	causeOtherCopy       = cause{"other-copy", "%v"}
	causeLocalDisk       = cause{"local-disk", "a writable disk is on %s; after a failover the VM would find a different disk or none; if the guest only reads it, mark it <readonly/> and restart the VM"}
	causeUnsafeMigration = cause{"unsafe-migration", "libvirt refuses to migrate a VM with a writable disk on %s; move the disk to shared storage"}
	causeTransientDisk   = cause{"transient-disk", "disk %s is transient, so libvirt cannot migrate the VM"}
	causeEndlessChain    = cause{"endless-chain", "the backing chain of %s is circular or longer than %d images"}
	causeDisksUnchecked  = cause{"disks-unchecked", "the node has not been able to check the VM's disks yet"}

	// The resources of a <service>.
	causeNoSoftware       = cause{"no-software", "%s"}
	causeResourceObstacle = cause{"resource-obstacle", "%s"}
	causeResourceAdvice   = cause{"resource-advice", "%s"}
)
