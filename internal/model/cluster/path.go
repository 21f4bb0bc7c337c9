package cluster

import "strings"

// StateDir is where cmand keeps its state by default.
const StateDir = "/var/lib/cmand"

// InDev reports whether a path is below /dev, and so can name a block device. It looks at no file.
func InDev(path string) bool { return strings.HasPrefix(path, "/dev/") }
