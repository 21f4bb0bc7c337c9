package outdated

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// newKernel returns the reason if the running kernel has been replaced or superseded since the boot. A kernel that
// was installed earlier does not count: the boot loader has passed it over, and would do so again.
func newKernel(root string) string {
	running, booted := read(root, "/proc/sys/kernel/osrelease"), bootTime(root)
	if running == "" {
		return ""
	}
	newest := ""
	images, _ := filepath.Glob(filepath.Join(root, "/boot/vmlinuz-*")) // Glob fails only if the pattern is malformed
	for _, image := range images {
		release := strings.TrimPrefix(filepath.Base(image), "vmlinuz-")
		// Package managers preserve the modification time, so only the inode's change time dates the installation.
		var st unix.Stat_t
		isFresh := unix.Stat(image, &st) == nil && st.Ctim.Sec > booted
		isUpgrade := release == running || compareReleases(release, running) > 0
		if isFresh && isUpgrade && compareReleases(release, newest) > 0 {
			newest = release
		}
	}
	switch newest {
	case "":
		return ""
	case running:
		return fmt.Sprintf("kernel %s has been updated since the boot", running)
	}
	return fmt.Sprintf("kernel %s is installed, but %s is running", newest, running)
}

// bootTime returns the time of the boot in seconds since 1970, or 0 if it is unknown (proc_stat(5)).
func bootTime(root string) int64 {
	for line := range strings.Lines(read(root, "/proc/stat")) {
		if value, ok := strings.CutPrefix(line, "btime "); ok {
			seconds, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			return seconds
		}
	}
	return 0
}

// leadingNumbers matches the part of a kernel release before its distribution tag or flavour.
var leadingNumbers = regexp.MustCompile(`^\d+([.-]\d+|\+deb\d+(\+\d+)?)*`)

var digits = regexp.MustCompile(`\d+`)

// compareReleases orders kernel releases, such as 6.1.0-18-amd64 or 5.14.0-427.13.1.el9_4.x86_64, by their
// leading numbers.
func compareReleases(a, b string) int {
	numbers := func(release string) (all []uint64) {
		for _, text := range digits.FindAllString(leadingNumbers.FindString(release), -1) {
			n, _ := strconv.ParseUint(text, 10, 64) // a number that is too large becomes the largest one
			all = append(all, n)
		}
		return all
	}
	return slices.Compare(numbers(a), numbers(b))
}
