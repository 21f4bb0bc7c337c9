package blockdev

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Writers returns one other process that has each file open for writing. The key is MAJOR:MINOR for a block device,
// and otherwise the path.
func Writers() map[string]int { return WritersExcept(func(int) bool { return false }) }

// WritersExcept is Writers without some processes.
func WritersExcept(ignored func(pid int) bool) map[string]int {
	found := map[string]int{}
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range processes {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if pid == os.Getpid() || ignored(pid) {
			continue
		}
		descriptors, _ := filepath.Glob(dir + "/fd/*")
		for _, link := range descriptors {
			if key := written(link); strings.HasPrefix(key, "/dev/") { // stat could hang on another file
				found[cmp.Or(Number(link), key)] = pid
			} else if key != "" {
				found[key] = pid
			}
		}
	}
	return found
}

// written returns the path of a descriptor in /proc if it is open for writing, or "".
func written(link string) string {
	path, _ := os.Readlink(link)
	if !filepath.IsAbs(path) || path == os.DevNull {
		return ""
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&0o200 == 0 {
		return ""
	}
	return path
}

// Serves returns the file of a loop device, or the files that the process behind an NBD device writes to.
func (d Device) Serves() []string {
	paths := []string{d.Attribute("loop/backing_file")}
	descriptors, _ := filepath.Glob("/proc/" + d.Attribute("pid") + "/fd/*")
	for _, link := range descriptors {
		paths = append(paths, written(link))
	}
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" })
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
