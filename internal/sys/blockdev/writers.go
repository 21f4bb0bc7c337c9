package blockdev

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Writers returns one other process that has each file open for writing. The key is MAJOR:MINOR for a block device,
// and otherwise the path.
func Writers() map[string]int {
	found := map[string]int{}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range descriptors {
		key, _ := os.Readlink(link)
		pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
		if !filepath.IsAbs(key) || pid == os.Getpid() {
			continue
		}
		if info, err := os.Lstat(link); err != nil || info.Mode()&0o200 == 0 {
			continue
		}
		if strings.HasPrefix(key, "/dev/") { // stat could hang on another file
			key = cmp.Or(Number(link), key)
		}
		found[key] = pid
	}
	return found
}

// CheckUnwritten returns an error if another process, such as QEMU, has a device or file open for writing.
func CheckUnwritten(path string) error {
	name, _ := filepath.Abs(path)
	name, _ = filepath.EvalSymlinks(name) // nothing writes to a missing file
	if pid := Writers()[cmp.Or(Number(path), name)]; pid != 0 {
		return fmt.Errorf("%s is in use: process %d has it open for writing", path, pid)
	}
	return nil
}
