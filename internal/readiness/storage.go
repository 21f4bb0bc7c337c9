package readiness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/cluster"
	"fangnetz/internal/domxml"
)

// storage checks the disks with their backing chains, and the files that the VM boots
// from. The UEFI variable store is not required, because cmand supplies it at the start.
func (c *vmCheck) storage(ctx context.Context) {
	boot := c.domain.OS
	c.file("firmware", boot.Loader.Path)
	c.file("kernel", boot.Kernel)
	c.file("initrd", boot.Initrd)
	c.file("device tree", boot.DTB)
	for _, table := range boot.Tables {
		c.file("ACPI table", table)
	}
	for _, f := range c.domain.Filesystems {
		c.file("shared directory", f.Source.Dir)
		c.file("program", f.Binary.Path)
	}
	for _, d := range c.domain.Disks {
		switch {
		case d.Source.Policy == "optional":
		case d.Device == "cdrom":
			c.disk(ctx, d, "CD-ROM image", false)
		default:
			c.disk(ctx, d, "disk", d.Writable())
		}
	}
}

// file requires a path unless it is empty, and reports whether it exists.
func (c *vmCheck) file(kind, path string) bool {
	return path != "" && c.require(c.stat(path), kind+" "+path, "ls -lL "+quote(path))
}

func (c *vmCheck) stat(path string) error {
	_, err := os.Stat(c.Root + path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return Missing
	case err == nil, errors.Is(err, fs.ErrPermission): // with root_squash, QEMU's user may still have access
		return err
	}
	return Unmet("is not accessible: " + errors.Unwrap(err).Error())
}

func (c *vmCheck) disk(ctx context.Context, d domxml.Disk, kind string, writable bool) {
	path := d.Path()
	switch {
	case d.Type == "network":
		c.servers(ctx, d)
	case d.Source.Pool != "":
		if path = c.volume(ctx, d.Source.Pool, d.Source.Volume); !filepath.IsAbs(path) || d.Source.Mode == "direct" {
			path = "" // QEMU connects to the pool's server itself
		}
	}
	exists := !c.sharedVolume(ctx, path) && c.file(kind, path)
	if exists && writable && unix.Access(c.Root+path, unix.W_OK) == unix.EROFS {
		c.add(cluster.Blocker, "findmnt -T "+quote(path), "%s %s is on a read-only file system", kind, path)
	}
	switch {
	case d.Backing != nil: // overrides the image's header; an empty element ends the chain
		c.disk(ctx, *d.Backing, "backing file", false)
	case exists && cmp.Or(d.Driver.Type, d.Format.Type) == "qcow2":
		c.backingChain(ctx, path)
	}
}

// maxChain is libvirt's limit for the length of a backing chain.
const maxChain = 200

// backingChain follows the headers from a qcow2 image. It never reads the header of an
// image that is declared raw, because a guest can write anything there.
func (c *vmCheck) backingChain(ctx context.Context, top string) {
	command := "qemu-img info -U --backing-chain " + quote(top)
	path := top
	for range maxChain {
		image, err := readQcow2(c.Root + path)
		if errors.Is(err, fs.ErrPermission) || !c.require(err, "image "+path, command) {
			return
		}
		if filepath.IsAbs(image.dataFile) {
			c.file("data file", image.dataFile)
		}
		path = backingPath(path, image.backing)
		if c.sharedVolume(ctx, path) || !c.file("backing file", path) || image.backingFormat != "qcow2" {
			return
		}
	}
	c.add(cluster.Blocker, command, "the backing chain of %s is circular or longer than %d images", top, maxChain)
}

// backingPath resolves the backing file name in an image. It is empty for a URL.
func backingPath(image, name string) string {
	first, _, _ := strings.Cut(name, "/")
	switch {
	case strings.Contains(first, ":"):
		return ""
	case name == "", filepath.IsAbs(name):
		return name
	}
	dir, _ := filepath.Split(image)
	return dir + name // not cleaned: ".." must follow symbolic links
}

// volume returns the path of a volume, or the empty string after a problem.
func (c *vmCheck) volume(ctx context.Context, pool, name string) string {
	if _, ok := c.active(ctx, "storage pool", "pool", pool, c.libvirt.Pool); !ok {
		return ""
	}
	path, err := c.libvirt.VolumePath(ctx, pool, name, false)
	if errors.Is(err, Missing) {
		err = cachedError(c, "refresh", pool, func() error {
			_, err := c.libvirt.VolumePath(ctx, pool, name, true)
			return err
		})
		if err == nil || errors.Is(err, Missing) { // the refresh may have been for another volume
			path, err = c.libvirt.VolumePath(ctx, pool, name, false)
		}
	}
	c.require(err, fmt.Sprintf("volume %q in storage pool %q", name, pool), "virsh vol-list "+quote(pool))
	return path
}

// active requires a running pool or network. prefix is that of its virsh commands.
func (c *vmCheck) active(ctx context.Context, kind, prefix, name string, lookup func(context.Context, string) (Object, error)) (Object, bool) {
	o, err := cached(c, kind, name, func() (Object, error) { return lookup(ctx, name) })
	autostart := fmt.Sprintf("virsh %s-autostart %s", prefix, quote(name))
	start := fmt.Sprintf("virsh %s-start %s; %s", prefix, quote(name), autostart)
	switch {
	case !c.require(err, fmt.Sprintf("%s %q", kind, name), "virsh "+prefix+"-define FILE; "+start):
	case !o.Active:
		c.add(cluster.Blocker, start, "%s %q is not active", kind, name)
	case !o.Autostart:
		c.add(cluster.Caution, autostart, "%s %q will not be active after a reboot", kind, name)
	}
	return o, err == nil && o.Active
}

// defaultPorts are the ports on which the servers of a protocol may listen.
var defaultPorts = map[string][]string{"iscsi": {"3260"}, "nbd": {"10809"}, "rbd": {"3300", "6789"},
	"gluster": {"24007"}, "http": {"80"}, "https": {"443"}, "ssh": {"22"}}

const serverTimeout = 3 * time.Second

// servers connects to the servers of a network disk. One is enough for a start.
func (c *vmCheck) servers(ctx context.Context, d domxml.Disk) {
	errs := make([]error, len(d.Source.Hosts))
	var wg sync.WaitGroup
	for i, h := range d.Source.Hosts {
		ports := defaultPorts[d.Source.Protocol]
		if h.Port != "" {
			ports = []string{h.Port}
		}
		if h.Name != "" {
			wg.Go(func() {
				errs[i] = cachedError(c, "server of "+d.Source.Protocol, h, func() error { return reach(ctx, h.Name, ports) })
			})
		}
	}
	wg.Wait()
	severity := cluster.Blocker
	if ctx.Err() != nil {
		severity = cluster.Unknown
	} else if slices.Contains(errs, nil) {
		severity = cluster.Caution
	}
	for i, h := range d.Source.Hosts {
		if errs[i] != nil {
			c.add(severity, "ping "+quote(h.Name), "storage server %s is unreachable: %v", h.Name, errs[i])
		}
	}
}

func reach(ctx context.Context, host string, ports []string) (err error) {
	dialer := net.Dialer{Timeout: serverTimeout}
	for _, port := range ports {
		var conn net.Conn
		if conn, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, port)); err == nil {
			return conn.Close()
		}
	}
	return err
}
