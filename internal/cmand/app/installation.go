package app

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/core/local"
	"fangnetz/internal/sys/atomicfile"
)

const installationFormat = 1

// storedInstallation tells this host from others that have had, or will have, its node name.
type storedInstallation struct {
	Format   int
	ID       string
	Hardware string // the firmware's system UUID, if it has one
}

func installationFile(p paths) string { return filepath.Join(p.stateDir, "installation.json") }

// installationID returns the value of rgmanager.Member.Installation. A blank state directory gets a new one. Other
// hardware extends it, so that a restored backup differs from the host that it replaces.
func installationID(p paths, hardware string) (string, error) {
	var stored storedInstallation
	text, err := os.ReadFile(installationFile(p))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	valid := json.Unmarshal(text, &stored) == nil && stored.Format == installationFormat
	if valid && (hardware == "" || hardware == stored.Hardware) {
		return stored.ID, nil
	}
	stored = storedInstallation{installationFormat, stored.ID + rand.Text(), hardware}
	text, err = json.Marshal(stored)
	if err == nil {
		err = atomicfile.WriteFile(installationFile(p), text, 0o644)
	}
	if err != nil {
		return "", err
	}
	return stored.ID, nil
}

func (b *beginning) installation() string {
	uuid, _ := os.ReadFile("/sys/class/dmi/id/product_uuid") // not every platform has it
	id, err := installationID(b.paths, strings.TrimSpace(string(uuid)))
	if err != nil {
		b.log.Warn("the cluster cannot tell whether this host has replaced another one", "err", err)
	}
	return id
}

// explainReplaced adds the remedy to local.ErrReplaced, which a restart would only repeat.
func explainReplaced(p paths, err error) error {
	if !errors.Is(err, local.ErrReplaced) {
		return err
	}
	return configError{fmt.Errorf("%w; switch this host off, and erase its system disk. To use it again instead, first switch its successor off, and then remove %s", err, installationFile(p))}
}
