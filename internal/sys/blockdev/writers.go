package blockdev

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Writers returns, by MAJOR:MINOR, one other process that has each block device open for writing.
func Writers() map[string]int {
	found := map[string]int{}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range descriptors {
		// Check the name first, because stat could hang on another file.
		if target, _ := os.Readlink(link); !strings.HasPrefix(target, "/dev/") {
			continue
		}
		pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
		info, err := os.Lstat(link)
		writes := err == nil && info.Mode()&0o200 != 0 && pid != os.Getpid()
		if number := Number(link); writes && number != "" {
			found[number] = pid
		}
	}
	return found
}
