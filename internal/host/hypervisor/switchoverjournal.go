package hypervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

const (
	switchoverFormat = 1
	// journalLink is the journal on a full tmpfs, which keeps a symbolic link of up to 127 bytes in its inode. It has the
	// format, the handover, the ID and the URI. The link's name gives the VM.
	journalLink = "%d %s %d %q"
)

// switchoverJournal tells the next cmand of this boot what to do with the source's copy of a migrating VM.
type switchoverJournal struct {
	Format   int
	VM       string
	URI      string // of its libvirtd
	ID       uint   // libvirt's number of the running domain
	Handover cluster.Handover
}

func journalName(vm string) string { return url.PathEscape("vm:" + vm) }

// write replaces the journal atomically, and needs no free space.
func (j switchoverJournal) write(file string) error {
	text, err := json.Marshal(j)
	if err == nil {
		err = atomicfile.Replace(file, text, 0o600)
	}
	if errors.Is(err, syscall.ENOSPC) {
		return j.writeLink(file)
	}
	return err
}

func (j switchoverJournal) writeLink(file string) error {
	next := filepath.Join(filepath.Dir(file), "."+filepath.Base(file))
	os.Remove(next) // a killed cmand may have left it
	if err := os.Symlink(fmt.Sprintf(journalLink, j.Format, j.Handover, j.ID, j.URI), next); err != nil {
		return err
	}
	return os.Rename(next, file)
}

func readSwitchoverJournal(file string) (j switchoverJournal, err error) {
	if link, err := os.Readlink(file); err == nil {
		service, nameErr := url.PathUnescape(filepath.Base(file))
		j.VM = strings.TrimPrefix(service, "vm:")
		_, err = fmt.Sscanf(link, journalLink, &j.Format, &j.Handover, &j.ID, &j.URI)
		return j, errors.Join(nameErr, err)
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &j)
	}
	return j, err
}
