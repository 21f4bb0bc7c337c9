package readiness

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// storage checks the disks with their backing chains. A UEFI variable store in a file is not
// required, because cmand restores it when it starts the VM.
func (c *vmCheck) storage(ctx context.Context) {
	if nvram := c.domain.OS.NVRAM; nvram.Source.File == "" {
		c.disk(ctx, nvram.Disk, role{kind: "UEFI variable store", missing: cluster.Blocker})
	} else {
		c.directory(ctx, "UEFI variable", nvram.Source.File)
	}
	for _, f := range c.domain.Filesystems {
		c.disk(ctx, domxml.Disk{Source: domxml.Source{Dir: f.Source.Dir}, ReadOnly: true}, role{kind: "shared directory", missing: cluster.Blocker})
	}
	for _, d := range c.domain.Disks {
		r := role{kind: "disk", missing: severityOf(d.Source.Policy)}
		if d.Device == "cdrom" {
			// A migration needs the medium that is in the drive.
			r.kind, r.drive, r.dispensable = string(cluster.NeedCD), d.Target.Dev, c.req.Live == "" && c.domain.Dispensable(d)
		}
		r.temporary = c.req.Live == "" && c.Temporary != nil && slices.Contains(c.Temporary(c.svc), d.Image())
		if d.Transient {
			c.add(need("transient disk", d.Target.Dev), cluster.MigrationBlocker, "clusvcadm -r "+quote(c.svc.FullName()), causeTransientDisk, d.Target.Dev)
		}
		c.chain(ctx, d, c.disk(ctx, d, r))
	}
}

// chain predicts ChainCheck for a disk that was found. A running guest has the last write, whatever lies beside its image.
func (c *vmCheck) chain(ctx context.Context, d domxml.Disk, l storage.Location) {
	if c.Chains == nil || c.targetsOnly || !l.Readable {
		return
	}
	refusal := ChainCheck{Domain: c.domain, Recorded: c.Chains(c.svc), Managed: c.Managed, Search: searchTime, Access: func(access func()) (err error) {
		c.onStorage(ctx, func() {
			_, err = storage.Read(ctx, c.survey, l, func() (none struct{}, _ error) { access(); return none, nil })
		})
		return err
	}}.Disk(d)
	if !vmrecord.IsChainRefusal(refusal) { // the probe reports a hang
		return
	}
	severity := cluster.StartBlocker
	if errors.As(refusal, new(vmrecord.OtherBacking)) {
		severity = cluster.Blocker
	}
	remedy := "qemu-img info -U --backing-chain " + quote(d.Image()) + " # " + vmrecord.Remedy(quote(c.svc.FullName()), refusal)
	c.add(cluster.Need{Kind: cluster.NeedCurrentDisk, Name: d.Image()}, severity, remedy, causeOtherCopy, refusal)
}

// role describes how the VM uses an image.
type role struct {
	kind        string
	missing     cluster.Severity // severity if the image does not exist; empty if the image is optional
	drive       string           // the target of a CD drive
	dispensable bool             // the VM may start without the image if that has been deleted
	temporary   bool             // the image is that of a disk in no definition
}

// severityOf returns the severity of a missing object with the given startupPolicy, or "" if it is
// optional.
func severityOf(policy string) cluster.Severity {
	switch policy {
	case "optional":
		return ""
	case "requisite": // libvirt requires the object for a start, but not for a migration
		return cluster.StartBlocker
	}
	return cluster.Blocker
}

// file reports whether path exists, and records a problem if it does not. For an empty path it returns
// false and records nothing.
func (c *vmCheck) file(ctx context.Context, kind, path string) bool {
	return path != "" && c.require(c.stat(ctx, path), need(kind, path), "ls -lL "+quote(path))
}

// stat looks a path up without hanging on its storage.
func (c *vmCheck) stat(ctx context.Context, path string) (err error) {
	c.onStorage(ctx, func() { err = c.survey.Find(ctx, path) })
	return lookupError(err)
}

// lookupError converts a file system error to an Unmet error if it proves that the file is unusable. It
// returns other errors unchanged, and they leave the result of the check unknown.
func lookupError(err error) error {
	errno, ok := errors.AsType[unix.Errno](err)
	switch {
	case errno == unix.ENOENT, errno == unix.ENOTDIR:
		return Missing
	case !ok, errors.Is(errno, fs.ErrPermission):
		// A permission error proves nothing: with NFS root_squash, QEMU's user may have access although
		// root has none.
		return err
	}
	return Unmet("is not accessible: " + errno.Error())
}

// disk checks a disk with its data file and backing chain, and returns where its image is stored.
func (c *vmCheck) disk(ctx context.Context, d domxml.Disk, r role) storage.Location {
	name := d.Image()
	if d.Source.Pool != "" {
		if d.Source.File = c.volume(ctx, d, r); !filepath.IsAbs(d.Source.File) || d.Source.Mode == "direct" {
			d.Source.File = "" // QEMU connects to the pool's server itself
		}
	}
	l := c.image(ctx, d, name, r)
	if data := d.Source.Data; data != nil {
		c.disk(ctx, likeDisk(*data, d), role{kind: "data file", missing: r.missing})
	}
	switch {
	case d.Backing != nil:
		// <backingStore> in the XML overrides the image's header. An empty element ends the chain.
		backing := *d.Backing
		backing.ReadOnly = true
		c.disk(ctx, backing, role{kind: "backing file", missing: r.missing})
	case l.Readable && !c.targetsOnly && cmp.Or(d.Driver.Type, d.Format.Type) == "qcow2":
		c.backingChain(ctx, d, l, r.missing)
	}
	return l
}

// likeDisk returns image with the access settings of disk d, so that the image counts as writable if d
// is.
func likeDisk(image, d domxml.Disk) domxml.Disk {
	image.Device, image.ReadOnly, image.Transient = d.Device, d.ReadOnly, d.Transient
	return image
}

// image checks a single image of a disk, without its backing chain, and returns where it is stored. A VM
// record lists the image as `name`.
func (c *vmCheck) image(ctx context.Context, d domxml.Disk, name string, r role) (l storage.Location) {
	if d.Path() == "" && d.Type != "network" {
		return l
	}
	c.onStorage(ctx, func() { l = c.survey.Locate(ctx, d) })
	if r.drive != "" && c.brokenMedium(ctx, name, l.Err, r) {
		return l
	}
	c.use(l.Targets...)
	for _, node := range c.req.MigrateTo[c.svc.FullName()] {
		if err := c.survey.CheckReplicas(ctx, l, node); err != nil {
			// This DRBD problem is filed under NeedLogin because, like a failed SSH login to the node, it
			// affects only migrations to that node.
			c.add(cluster.Need{Kind: cluster.NeedLogin, Name: node}, cluster.MigrationBlocker, "drbdadm status", causeOnePrimary, err)
		}
	}
	n := need(r.kind, cmp.Or(d.Path(), d.Source.Protocol))
	c.watchSize(d.Path())
	if r.temporary && c.lacksTemporary(name, l) {
		return storage.Location{}
	}
	if c.isOldCopy(ctx, name, d, l) {
		return l
	}
	if l.Unmounted != "" && r.missing != "" {
		c.add(n, r.missing, "mount "+quote(l.Unmounted), causeNotMounted, d.Path(), l.Unmounted)
		return l
	}
	if r.drive != "" && r.missing != "" && errors.Is(lookupError(l.Err), Missing) {
		c.missingMedium(name, d.Path(), r)
		return l
	}
	if c.isOutage(l.Err) || r.missing == "" && l.Err != nil || !c.requireAs(r.missing, lookupError(l.Err), n, missingRemedy(d.Path())) {
		return l
	}
	if l.Multipath != "" {
		c.add(n, cluster.Caution, "virsh edit "+quote(c.svc.Name), causeSinglePath, storage.SinglePath(d.Path(), l.Multipath))
	}
	if l.Unshareable != nil {
		c.add(n, cluster.MigrationBlocker, "lvs", causeUnshareable, l.Unshareable)
	}
	if l.Local != "" && d.Durable() {
		if !r.temporary { // the other nodes say that they lack it
			c.unshared(l.Local)
		}
		c.unsafeMigration(d, l)
	}
	if servers := storage.Servers(d); len(servers) > 1 && !c.targetsOnly {
		c.onStorage(ctx, func() { c.spareServers(ctx, servers) })
	}
	return l
}

// isOldCopy reports whether an image is not the one that the VM last used, and if so records that as a problem. It first
// rescans a device that is too small, because a forgotten rescan must not prevent a failover.
func (c *vmCheck) isOldCopy(ctx context.Context, name string, d domxml.Disk, l storage.Location) bool {
	if mayDiffer := l.ImageStorage().Kind == vmrecord.LocalStorage || l.Device != "" || l.Size != 0 || l.Share.Source != ""; !mayDiffer {
		return false
	}
	err := c.recordedStorage().Check(name, l.ImageStorage())
	if errors.As(err, new(vmrecord.SmallerDevice)) && c.Rescans && l.Err == nil {
		c.onStorage(ctx, func() { l, _ = c.survey.Rescan(ctx, d.Path(), l) }) // the remedy covers an error
		err = c.recordedStorage().Check(name, l.ImageStorage())
	}
	if err == nil {
		return false
	}
	service, path := quote(c.svc.FullName()), quote(d.Path())
	remedy := "findmnt -T " + path + " # mount the storage; if the disk was moved here: " + vmrecord.MovedCommand(service)
	switch {
	case errors.As(err, new(vmrecord.OtherDevice)):
		remedy = "lsblk -s -o +WWN " + path + " # " + vmrecord.Remedy(service, err)
	case errors.As(err, new(vmrecord.SmallerDevice)):
		remedy = "lsblk -s -b " + path + " # " + vmrecord.Remedy(service, err)
	case errors.As(err, new(vmrecord.OtherShare)), errors.As(err, new(vmrecord.LocalCopy)):
		remedy = "findmnt -T " + path + " # " + vmrecord.Remedy(service, err)
	}
	c.add(cluster.Need{Kind: cluster.NeedCurrentDisk, Name: name}, cluster.Blocker, remedy, causeOtherCopy, err)
	return true
}

// watchSize adds a path to Report.Devices if it can name a block device.
func (c *vmCheck) watchSize(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cluster.InDev(path) && !slices.Contains(c.blockPaths, path) {
		c.blockPaths = append(c.blockPaths, path)
	}
}

// recordedStorage returns the storage on which the VM last used its images.
func (c *vmCheck) recordedStorage() vmrecord.StorageMap {
	if c.req.LiveStorage != nil {
		return c.req.LiveStorage
	}
	if c.ImageStorage == nil {
		return nil
	}
	recorded, _ := cached(c, "places", c.svc.Name, func() (vmrecord.StorageMap, error) { return c.ImageStorage(c.svc), nil })
	return recorded
}

// missingRemedy returns the command that shows why a disk is missing.
func missingRemedy(path string) string {
	switch dir := filepath.Dir(path); {
	case strings.HasPrefix(path, "/dev/drbd"):
		return "drbdadm status # then drbdadm up RESOURCE"
	case filepath.Dir(dir) == "/dev":
		return "lvs -o lv_path,lv_active; ls -lL " + quote(path)
	}
	return "ls -lL " + quote(path)
}

// unshared reports a writable disk on storage that only this node has.
func (c *vmCheck) unshared(storage string) {
	if c.mayMove() {
		c.add(need("shared storage for", storage), cluster.Unshared, "virsh domblklist "+quote(c.svc.Name),
			causeLocalDisk, storage)
	}
}

// unsafeMigration records a problem if libvirt would refuse to migrate the VM because a disk image is on a
// local file system.
func (c *vmCheck) unsafeMigration(d domxml.Disk, l storage.Location) {
	allowed := bool(d.Shareable) || slices.Contains(strings.Fields(c.svc.VM.MigrateOptions), "--unsafe")
	isImage := len(l.Targets) > 0 && l.Targets[0].Need.Kind == cluster.NeedMount
	if !allowed && isImage && len(c.req.MigrateTo[c.svc.FullName()]) > 0 {
		c.add(need("shared storage for", l.Local), cluster.MigrationBlocker, "virsh domblklist "+quote(c.svc.Name),
			causeUnsafeMigration, l.Local)
	}
}

// spareServers warns about the unreachable servers of a disk that has several.
func (c *vmCheck) spareServers(ctx context.Context, servers []Target) {
	problems := make([]*Problem, len(servers))
	var wg sync.WaitGroup
	for i, t := range servers {
		wg.Go(func() { problems[i] = storageProblem(t, c.survey.Probe(ctx, t)) })
	}
	wg.Wait()
	for _, p := range problems {
		if p != nil {
			c.add(p.Need, cluster.Caution, p.Command, causeOutage, p.Text)
		}
	}
}

// maxChain is libvirt's limit for the length of a backing chain.
const maxChain = 200

// backingChain checks the backing chain of a qcow2 image by reading the image headers. It never reads the
// header of an image that is declared raw, because a guest can write anything there.
func (c *vmCheck) backingChain(ctx context.Context, d domxml.Disk, l storage.Location, missing cluster.Severity) {
	top := d.Path()
	command := "qemu-img info -U --backing-chain " + quote(top)
	for range maxChain {
		var header Qcow2
		var err error
		path := d.Path()
		c.onStorage(ctx, func() {
			header, err = storage.Read(ctx, c.survey, l, func() (Qcow2, error) { return ReadQcow2(c.Root + path) })
		})
		unreadable := errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EMEDIUMTYPE) // the latter is a DRBD Secondary
		if unreadable || !c.require(lookupError(err), need("image", path), command) {
			return
		}
		if filepath.IsAbs(header.DataFile) && d.Source.Data == nil {
			c.image(ctx, likeDisk(domxml.Disk{Source: domxml.Source{File: header.DataFile}}, d), header.DataFile, role{kind: "data file", missing: missing})
		}
		d = domxml.Disk{Source: domxml.Source{File: backingPath(path, header.Backing)}, ReadOnly: true}
		if l = c.image(ctx, d, d.Image(), role{kind: "backing file", missing: missing}); !l.Readable || header.BackingFormat != "qcow2" {
			return
		}
	}
	c.add(need("backing chain", top), cluster.Blocker, command, causeEndlessChain, top, maxChain)
}

// backingPath resolves the backing file name that is stored in an image. It returns "" for a URL.
func backingPath(image, name string) string {
	first, _, _ := strings.Cut(name, "/")
	switch {
	case strings.Contains(first, ":"):
		return ""
	case name == "", filepath.IsAbs(name):
		return name
	}
	dir, _ := filepath.Split(image)
	return dir + name // The path is not cleaned, because ".." must be resolved after symbolic links.
}
