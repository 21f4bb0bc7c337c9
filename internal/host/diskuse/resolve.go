package diskuse

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/domxml"
)

// Resolve is a vmrecord.Resolver that reads libvirt's files. It blocks while the image's storage hangs. It follows
// no link in /dev, because the target's name changes with each boot.
func Resolve(image string) string {
	if rest, isVolume := strings.CutPrefix(image, domxml.VolumePrefix); isVolume {
		name, volume, _ := strings.Cut(rest, "/")
		for _, dir := range []string{"/run/libvirt/storage", "/etc/libvirt/storage"} {
			text, _ := os.ReadFile(filepath.Join(dir, name+".xml")) // an unknown pool has no path
			if pool := domxml.ParsePoolFile(string(text)); pool.Path != "" && !strings.HasPrefix(volume, "unit:") {
				image = filepath.Join(pool.Path, volume)
			}
		}
	}
	if !filepath.IsAbs(image) || isDevice(image) {
		return image
	}
	if link, err := os.Readlink(image); err == nil && isDevice(link) {
		return filepath.Clean(link)
	}
	if real, err := filepath.EvalSymlinks(image); err == nil {
		return real
	}
	return image
}

func isDevice(path string) bool { return strings.HasPrefix(path, "/dev/") }

// deviceNumber returns MAJOR:MINOR for a block device in /dev, and "" for any other name. It never blocks.
func deviceNumber(path string) string {
	var st unix.Stat_t
	if !isDevice(path) || unix.Stat(path, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// overlappingDevices returns the numbers of a block device and of those directly above and below it, such as its
// partitions, or the paths of a multipath map.
func overlappingDevices(path string) []string {
	number := deviceNumber(path)
	if number == "" {
		return nil
	}
	numbers := []string{number}
	dir, err := filepath.EvalSymlinks("/sys/dev/block/" + number)
	if err != nil {
		return numbers
	}
	patterns := []string{"holders/*", "slaves/*", filepath.Base(dir) + "*"}
	if _, err := os.Stat(dir + "/partition"); err == nil {
		patterns = append(patterns, "..")
	}
	for _, pattern := range patterns {
		files, _ := filepath.Glob(filepath.Join(dir, pattern, "dev"))
		for _, file := range files {
			if text, err := os.ReadFile(file); err == nil {
				numbers = append(numbers, strings.TrimSpace(string(text)))
			}
		}
	}
	return numbers
}
