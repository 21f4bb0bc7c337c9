package overwrite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
)

// These mark the errors that advise erasing a device or deleting a file. The caller shows them only if no host has
// another objection.
var (
	ErrHasData = errors.New("contains data")
	ErrExists  = errors.New("already exists")
)

// checkContent returns an error if a device holds something that another host or cluster may be using.
func checkContent(ctx context.Context, device string) error {
	content, err := contentOf(ctx, device)
	if err != nil || content == "" {
		return err
	}
	return fmt.Errorf("%s %w (%s); if no host or guest uses it, erase it with 'wipefs --all %[1]s; blkdiscard --zeroout --length 1M %[1]s'", cluster.ShellWord(device), ErrHasData, content)
}

func contentOf(ctx context.Context, device string) (string, error) {
	first, err := Probe{Path: device}.Read()
	switch {
	case err != nil:
		return "", err
	case bytes.HasPrefix(first, []byte("QFI\xfb")):
		return "qcow2", nil
	case isQuorumDisk(device):
		return "a quorum disk", nil
	}
	found, err := Signatures(ctx, device)
	if len(found) == 0 && looksEncrypted(first) {
		return "possibly encrypted", nil
	}
	return strings.Join(found, ", "), err
}

// Signatures returns the types of the signatures that wipefs finds on a device.
func Signatures(ctx context.Context, device string) ([]string, error) {
	found, err := lvm.Local(ctx, "PATH=$PATH:/usr/sbin:/sbin wipefs --noheadings --output TYPE "+cluster.ShellWord(device))
	return slices.Compact(strings.Fields(found)), err
}

func isQuorumDisk(path string) bool {
	disk, err := qdisk.Open(path, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer disk.Close()
	_, err = disk.Read()
	return err == nil
}

// looksEncrypted reports whether the first 4 KiB are as uniform as those of plain dm-crypt, which has no signature.
// Each byte value is then expected 16 times, whereas headers and boot sectors have long runs of zeros.
func looksEncrypted(data []byte) bool {
	const sample, limit = 4096, 64
	var counts [256]int
	for _, b := range data[:min(len(data), sample)] {
		counts[b]++
	}
	return len(data) >= sample && slices.Max(counts[:]) < limit
}
