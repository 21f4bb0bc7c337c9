package cluster

import (
	"errors"
	"io"
)

// Display is a connection to the VNC server of a VM (RFC 6143), which asks for no password.
type Display struct {
	io.ReadWriteCloser
	Keymap string // the keyboard layout that the VM's definition imposes, or ""
}

// Reasons why a display cannot be opened.
var (
	ErrNoDisplay   = errors.New("it has no VNC display")
	ErrDisplayBusy = errors.New("it is starting, stopping, migrating or busy with another job")
)
