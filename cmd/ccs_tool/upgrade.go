package main

import (
	"fmt"
	"os"
	"syscall"

	"fangnetz/internal/api/wire"
)

// upgrade always fails, because the CCS archives of RHEL 3 are not supported
// (docs/dev/rhcs/ccs_tool.md, "RHEL 5: upgrade").
func (c *command) upgrade(location string) int {
	fi, err := os.Stat(location)
	text := "The specified device does not contain a CCS archive."
	if err != nil {
		text = fmt.Sprintf("Unable to stat %s: %s", location, wire.SystemError(err))
	} else if f, err := os.OpenFile(location, os.O_RDONLY|syscall.O_NONBLOCK, 0); err != nil {
		text = fmt.Sprintf("Unable to open %s: %s", location, wire.SystemError(err))
	} else {
		f.Close()
		if fi.IsDir() {
			text = fmt.Sprintf("Unable to read %s: Is a directory", location)
		}
	}
	fmt.Fprintf(c.stderr, "%s\n\nFailed to upgrade CCS configuration information.\n", text)
	return 1
}
