package hypervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

const diskJournalFormat = 1

// diskJournal lets the next cmand continue a disk move. It is written before each step that it describes. Like the
// guest, it does not outlast a boot.
type diskJournal struct {
	Format   int
	Move     cluster.DiskMove // its phase is the one in which the next cmand continues
	DomainID string           // changes when the VM is started again
	Paused   bool             // the move has paused the guest
	Required uint64           `json:",omitempty"` // the space that a copy in a file needs, in bytes
	Sliced   bool             `json:",omitempty"` // the target is a device that is larger than the disk
}

func (h *Host) diskJournalFile(name string) string {
	return filepath.Join(h.runDir, "disk-moves", name)
}

// readDiskJournal returns the zero value if the VM has no disk move.
func (h *Host) readDiskJournal(name string) (j diskJournal, err error) {
	text, err := os.ReadFile(h.diskJournalFile(name))
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil && (json.Unmarshal(text, &j) != nil || j.Format != diskJournalFormat) {
		err = fmt.Errorf("%s is not the journal of a disk move in format %d", h.diskJournalFile(name), diskJournalFormat)
	}
	return j, err
}

func (h *Host) writeDiskJournal(name string, j diskJournal) error {
	j.Format = diskJournalFormat
	text, err := json.Marshal(j)
	if err = errors.Join(err, os.MkdirAll(h.diskJournalFile(""), 0o700)); err != nil {
		return err
	}
	return atomicfile.Replace(h.diskJournalFile(name), text, 0o600)
}

// DiskMoves returns the moves that an earlier cmand has not ended, by service name.
func (h *Host) DiskMoves() map[string]cluster.DiskMove {
	moves := map[string]cluster.DiskMove{}
	entries, _ := os.ReadDir(h.diskJournalFile("")) // it is missing until the first move
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // an interrupted write
			continue
		}
		if j, err := h.readDiskJournal(e.Name()); err != nil {
			h.note(e.Name(), "cannot continue the disk move: "+err.Error())
		} else {
			moves["vm:"+e.Name()] = j.Move
		}
	}
	return moves
}

// markSlice sets Disk.Sliced for the target of a VM's move, because the slices of an administrator must stay.
func (h *Host) markSlice(name string, live *domxml.Document, disks []vmrecord.Disk) {
	j, _ := h.readDiskJournal(name) // the move reports the error
	for i, d := range disks {
		if d.Target == j.Move.Disk && live.HasSlice(j.Move.To) {
			disks[i].Sliced = j.Move.To
		}
	}
}
