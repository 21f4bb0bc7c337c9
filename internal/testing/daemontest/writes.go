package daemontest

import (
	"errors"
	"os"
	"sync/atomic"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/sys/atomicfile"
)

var errCut = errors.New("the daemon has been killed")

// cuttable routes the writes of a daemon so that `cut` ends them. A test can only cancel Daemon.Run, which then saves
// its files, as a killed process cannot. The daemon reaches its state directory through a symbolic link at `link`,
// because not every write goes through Options.Disk.
func cuttable(o *daemon.Options, link string) (cut func(), _ error) {
	if err := os.Symlink(o.StateDir, link); err != nil {
		return nil, err
	}
	var isCut atomic.Bool
	disk := o.Disk
	if disk.Create == nil {
		disk.Create = os.CreateTemp
	}
	if disk.Sync == nil {
		disk.Sync = (*os.File).Sync
	}
	o.StateDir, o.Disk = link, atomicfile.Disk{
		Create: func(dir, pattern string) (*os.File, error) {
			if isCut.Load() {
				return nil, errCut
			}
			return disk.Create(dir, pattern)
		},
		Sync: func(f *os.File) error {
			err := disk.Sync(f)
			if isCut.Load() { // a file that was being written is not renamed into place
				return errCut
			}
			return err
		},
	}
	return func() {
		isCut.Store(true)
		os.Remove(link) // later writes fail, or go to a new directory that nobody reads
	}, nil
}
