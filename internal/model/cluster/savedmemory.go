package cluster

// SavedMemory describes the image that virsh managedsave has left of a VM. It is empty if there is none.
type SavedMemory string

// The values of SavedMemory. Resuming a guest whose disks have changed since the save corrupts them.
const (
	MemoryCurrent  SavedMemory = "current"  // no disk has changed
	MemoryOutdated SavedMemory = "outdated" // a disk was written later
	MemoryUnproven SavedMemory = "unproven" // neither is known, as with a LUN
)
