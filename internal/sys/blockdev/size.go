package blockdev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/proc"
)

// Size returns the size that this host knows for the device, in bytes, or 0.
func (d Device) Size() int64 {
	sectors, _ := strconv.ParseInt(d.Attribute("size"), 10, 64)
	return sectors * 512
}

// Rescan has the kernel read the size of the device at a path again, as an administrator does after growing a LUN. It
// covers SCSI and NVMe disks, multipath maps and loop devices, and changes no data. Unlike the other functions, it can block.
func Rescan(ctx context.Context, path string) error {
	top := Numbered("", Number(path))
	var errs []error
	for _, d := range slices.Backward(top.Stack()) {
		node := "/dev/" + d.Name()
		if d == top {
			node = path
		}
		if err := d.rescan(ctx, node); err != nil {
			errs = append(errs, fmt.Errorf("cannot rescan %s: %w", d.Name(), err))
		}
	}
	return errors.Join(errs...)
}

func (d Device) rescan(ctx context.Context, node string) error {
	switch {
	case d.IsMultipath():
		return proc.Run(ctx, exec.Command("multipathd", "resize", "map", d.Attribute("dm/name")))
	case d.Attribute("loop/backing_file") != "":
		f, err := os.Open(node)
		if err != nil {
			return err
		}
		defer f.Close()
		return unix.IoctlSetInt(int(f.Fd()), unix.LOOP_SET_CAPACITY, 0)
	case d.Attribute("device/state") == "running": // a SCSI path that can answer
		return os.WriteFile(string(d)+"/device/rescan", []byte("1"), 0)
	}
	return d.rescanNVMe(ctx)
}

// nvmeScanTime limits the wait for a new size. The kernel scans in the background, and does not report the end.
const nvmeScanTime = 500 * time.Millisecond

// rescanNVMe rescans the live controllers of a namespace. With native multipath, its device is the subsystem, which links
// to them. Other devices have none.
func (d Device) rescanNVMe(ctx context.Context) (err error) {
	before, asked := d.Size(), false
	controllers, _ := filepath.Glob(string(d) + "/device/nvme*") // the pattern is valid
	for _, c := range append(controllers, string(d)+"/device") {
		if Device(c).Attribute("state") == "live" {
			asked, err = true, errors.Join(err, os.WriteFile(c+"/rescan_controller", []byte("1"), 0))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, nvmeScanTime)
	defer cancel()
	for asked && d.Size() == before && ctx.Err() == nil {
		time.Sleep(nvmeScanTime / 25)
	}
	return err
}
