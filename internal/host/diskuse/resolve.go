package diskuse

import (
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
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
	if !filepath.IsAbs(image) || cluster.InDev(image) {
		return image
	}
	if link, err := os.Readlink(image); err == nil && cluster.InDev(link) {
		return filepath.Clean(link)
	}
	if real, err := filepath.EvalSymlinks(image); err == nil {
		return real
	}
	return image
}

// deviceOf returns the block device that the names of an image mean on this node, if any.
func deviceOf(names []string) blockdev.Device { return blockdev.Named("", names[len(names)-1]) }
