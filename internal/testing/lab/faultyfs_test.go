package lab

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// storageMode is the fault that a share injects for one host.
type storageMode string

const (
	storageOK       storageMode = "ok"
	storageFailing  storageMode = "EIO"        // a lost path
	storageFull     storageMode = "ENOSPC"     // only writes fail
	storageAbsent   storageMode = "ENOENT"     // not mounted yet
	storageHung     storageMode = "hang"       // a hard NFS mount: only SIGKILL ends a request
	storageBadBlock storageMode = "bad block"  // only the sector of a writer guest fails
	storageStuck    storageMode = "unkillable" // nothing ends a request
	witnessSlow     storageMode = "slow"       // each write to the witness takes slowWrite

	// These modes spare the witness.
	storageSlow        storageMode = "busy"            // each request takes slowRequest
	storageFullAtFlush storageMode = "ENOSPC at flush" // as on NFS, a direct write fails at once, and a cached one at its flush

	// These modes affect only cmand's probes.
	probesFail             = probesOnly + storageFailing
	probesHang             = probesOnly + storageHung
	probesOnly storageMode = "probes: "
)

const (
	slowWrite   = 10 * time.Second
	slowRequest = 150 * time.Millisecond
)

// shareMark, in the environment, makes the test program the FUSE server of the named share.
// The server is a process of its host, so a power cut ends it and releases all waiters.
const shareMark = "FANGNETZ_LAB_SHARE"

func init() {
	if name := os.Getenv(shareMark); name != "" {
		fmt.Println(serveShare(name, os.Args[1], os.Args[2], os.Args[3]))
		os.Exit(1)
	}
}

// faultyFS passes requests on to a directory. It caches nothing, so every system call sees the
// current mode. File locks are local to the host, unless share.shareLocks was called.
type faultyFS struct {
	fuse.RawFileSystem
	host, modeFile string
	writes         *os.File
	connection     *connection // nil unless share.connect was called
	unflushable    sync.Map    // the nodes that have had a cached write in storageFullAtFlush
}

func serveShare(name, host, point, serverName string) error {
	dir := filepath.Join(SharedDir, name)
	root, err := fs.NewLoopbackRoot(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	writes, err := os.OpenFile(filepath.Join(dir, "writes"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	var never time.Duration
	// libvirt migrates only on a shared file system, and knows this FUSE type as one.
	options := fs.Options{EntryTimeout: &never, AttrTimeout: &never, MountOptions: fuse.MountOptions{Name: "glusterfs", FsName: serverName + ":/" + name,
		DirectMountStrict: true, AllowOther: true, DisableXAttrs: true, DisableReadDirPlus: true, DisableSplice: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH}}
	_, err = os.Stat(filepath.Join(dir, "locks"))
	options.EnableLocks = err == nil
	server, err := fuse.NewServer(&faultyFS{RawFileSystem: fs.NewNodeFS(root, &options), host: host, modeFile: filepath.Join(dir, host), writes: writes, connection: connectionOf(dir)}, point, &options.MountOptions)
	if err != nil {
		return err
	}
	go server.Serve()
	if err := server.WaitMount(); err != nil && !os.IsNotExist(err) {
		fmt.Fprintln(os.Stderr, err) // the mount's test access is subject to the current mode
	}
	fmt.Println("up")
	server.Wait()
	return nil
}

func sharePath(name string) string { return "/srv/" + name }

// pass runs a request unless the mode fails it. only is storageFull or storageAbsent for the
// requests that these modes affect.
func (f *faultyFS) pass(in *fuse.InHeader, only storageMode, request func() fuse.Status) fuse.Status {
	for {
		text, _ := os.ReadFile(f.modeFile)
		if rest, ok := bytes.CutPrefix(text, []byte(probesOnly)); ok && isCmand(in.Pid) {
			text = rest
		}
		switch mode := storageMode(text); {
		case mode == storageFailing:
			return fuse.EIO
		case mode == only && mode == storageFull:
			return fuse.Status(unix.ENOSPC)
		case mode == only && mode == storageAbsent:
			return fuse.ENOENT
		case mode == storageSlow && !isQdiskd(in.Pid):
			time.Sleep(slowRequest)
			return request()
		case mode == storageHung && killed(in.Pid):
			return fuse.EINTR
		case mode != storageHung && mode != storageStuck:
			return request()
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func isCmand(thread uint32) bool {
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", thread))
	program, _, _ := bytes.Cut(command, []byte{0})
	return bytes.Contains(program, []byte("cmand"))
}

func isQdiskd(thread uint32) bool {
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", thread))
	return bytes.Contains(command, []byte("qdiskd"))
}

var pendingSignals = regexp.MustCompile(`(?m)^S(?:ig|hd)Pnd:\s+(\w+)`)

// killed reports whether SIGKILL is pending for a thread. FUSE_INTERRUPT would report any signal.
func killed(thread uint32) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread))
	for _, match := range pendingSignals.FindAllSubmatch(status, -1) {
		if mask, _ := strconv.ParseUint(string(match[1]), 16, 64); mask&(1<<(unix.SIGKILL-1)) != 0 {
			return true
		}
	}
	return false
}

type cancelled = <-chan struct{}

func (f *faultyFS) Lookup(c cancelled, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	return f.pass(in, storageAbsent, func() fuse.Status { return f.RawFileSystem.Lookup(c, in, name, out) })
}

func (f *faultyFS) GetAttr(c cancelled, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	return f.pass(&in.InHeader, "", func() fuse.Status { return f.RawFileSystem.GetAttr(c, in, out) })
}

func (f *faultyFS) Statx(cancelled, *fuse.StatxIn, *fuse.StatxOut) fuse.Status {
	return fuse.ENOSYS // the kernel then uses GetAttr
}

func (f *faultyFS) SetAttr(c cancelled, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	return f.pass(&in.InHeader, "", func() fuse.Status { return f.RawFileSystem.SetAttr(c, in, out) })
}

func (f *faultyFS) StatFs(c cancelled, in *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	return f.pass(in, "", func() fuse.Status { return f.RawFileSystem.StatFs(c, in, out) })
}

func (f *faultyFS) OpenDir(c cancelled, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return f.pass(&in.InHeader, storageAbsent, func() fuse.Status { return f.RawFileSystem.OpenDir(c, in, out) })
}

func (f *faultyFS) Open(c cancelled, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	in.Flags &^= unix.O_DIRECT // the buffers of the server are not aligned
	status := f.pass(&in.InHeader, "", func() fuse.Status { return f.RawFileSystem.Open(c, in, out) })
	out.OpenFlags, out.BackingID = fuse.FOPEN_DIRECT_IO, 0
	return status
}

func (f *faultyFS) Read(c cancelled, in *fuse.ReadIn, buf []byte) (result fuse.ReadResult, status fuse.Status) {
	status = f.pass(&in.InHeader, "", func() fuse.Status {
		result, status = f.RawFileSystem.Read(c, in, buf)
		return status
	})
	return result, status
}

func (f *faultyFS) Fsync(c cancelled, in *fuse.FsyncIn) fuse.Status {
	if _, failed := f.unflushable.LoadAndDelete(in.NodeId); failed {
		return fuse.Status(unix.ENOSPC)
	}
	return f.pass(&in.InHeader, "", func() fuse.Status { return f.RawFileSystem.Fsync(c, in) })
}

// Write also logs each sector that arrives from a writer guest.
func (f *faultyFS) Write(c cancelled, in *fuse.WriteIn, data []byte) (n uint32, status fuse.Status) {
	if f.connection != nil && isQdiskd(in.Pid) && !f.connection.roundTrip(in.Pid) {
		return 0, fuse.EINTR
	}
	switch mode, _ := os.ReadFile(f.modeFile); {
	case storageMode(mode) == witnessSlow && isQdiskd(in.Pid):
		time.Sleep(slowWrite)
	case storageMode(mode) == storageBadBlock && bytes.Contains(data, []byte(writerMagic)):
		return 0, fuse.EIO
	case storageMode(mode) == storageFullAtFlush && !isQdiskd(in.Pid):
		if in.Flags&unix.O_DIRECT != 0 {
			return 0, fuse.Status(unix.ENOSPC)
		}
		f.unflushable.Store(in.NodeId, true)
	}
	status = f.pass(&in.InHeader, storageFull, func() fuse.Status {
		n, status = f.RawFileSystem.Write(c, in, data)
		return status
	})
	if at := bytes.Index(data, []byte(writerMagic)); status.Ok() && at >= 0 {
		var s writerSector
		if _, err := binary.Decode(data[at:], binary.LittleEndian, &s); err == nil {
			fmt.Fprintln(f.writes, string(bytes.TrimRight(s.Name[:], "\x00")), f.host, time.Now().UnixNano(), s.Boot, s.Count, len(data))
		}
	}
	return n, status
}

func (f *faultyFS) Writev(cancelled, *fuse.WriteIn, [][]byte) (uint32, fuse.Status) {
	return 0, fuse.ENOSYS // the library then uses Write
}
