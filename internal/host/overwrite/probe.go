package overwrite

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Block is the unit of direct I/O, in bytes.
const Block = 64 << 10

// Direct opens a path for direct I/O, and calls use with an aligned buffer of one Block.
func Direct(path string, flags int, use func(f *os.File, buffer []byte) error) error {
	f, err := os.OpenFile(path, flags|unix.O_DIRECT|unix.O_DSYNC, 0o600)
	if errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("the file system of %s does not support direct I/O", filepath.Dir(path))
	} else if err != nil {
		return err
	}
	defer f.Close()
	buffer, err := unix.Mmap(-1, 0, Block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer unix.Munmap(buffer)
	return use(f, buffer)
}

// Probe is a Block that one host writes and another reads. That proves that they share the storage, with or without
// an identity.
type Probe struct {
	Path   string
	Offset int64
}

// ErrDiffers means that a host does not read what its peer has written.
var ErrDiffers = errors.New("it does not see what the other host has written there")

// Read returns the content of the block.
func (p Probe) Read() (data []byte, err error) {
	err = Direct(p.Path, os.O_RDONLY, func(f *os.File, buffer []byte) error {
		n, err := f.ReadAt(buffer, p.Offset)
		if data = bytes.Clone(buffer[:n]); err == io.EOF {
			return nil
		}
		return err
	})
	return data, err
}

// Write fills the block with data and zeros. `flags` are added to those of open(2).
func (p Probe) Write(data []byte, flags int) error {
	return Direct(p.Path, os.O_WRONLY|flags, func(f *os.File, buffer []byte) error {
		copy(buffer, data)
		_, err := f.WriteAt(buffer, p.Offset)
		return err
	})
}

// Expect returns ErrDiffers unless the block begins with a text.
func (p Probe) Expect(text string) error {
	data, err := p.Read()
	if err == nil && !bytes.HasPrefix(data, []byte(text)) {
		return ErrDiffers
	}
	return err
}
