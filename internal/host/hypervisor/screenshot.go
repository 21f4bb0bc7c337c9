package hypervisor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image/jpeg"
	"image/png"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"libvirt.org/go/libvirt"
)

const (
	// screenshotQuery replaces the VM name in calls of query, which allows one libvirt call per name at a time.
	// Screenshots of hung guests therefore occupy at most one libvirtd worker.
	screenshotQuery = "/screenshot"
	// maxScreenshot limits the size of an image, in bytes, because screenshots share the cluster network
	// with corosync's messages.
	maxScreenshot = 256 << 10
	maxPixels     = 4096 * 2304 // size limit in pixels, needed because the guest chooses its resolution
)

// Screenshot returns a PNG or JPEG image of the first display of a running domain.
func (h *Host) Screenshot(ctx context.Context, name string) ([]byte, error) {
	return query(ctx, h.at(name)[0], screenshotQuery, func(ctx context.Context, l *link) ([]byte, error) {
		image, err := withDomain(name, func(d *libvirt.Domain) ([]byte, error) { return readScreen(l, d) })(ctx, l)
		if err != nil {
			return nil, err
		}
		return shrinkImage(image)
	})
}

// keptScreenshots is how many screenshots of one VM a node keeps.
const keptScreenshots = 5

// KeepScreenshot saves the screen of a running domain in the state directory, and returns the file.
func (h *Host) KeepScreenshot(ctx context.Context, name string) (string, error) {
	image, err := h.Screenshot(ctx, name)
	if err != nil {
		return "", err
	}
	dir := filepath.Join(h.stateDir, "screenshots", "vm:"+name)
	return onStorage(ctx, h, dir, func() (string, error) { return keepImage(dir, image, time.Now()) })
}

// keepImage adds an image to a directory, and deletes the oldest ones.
func keepImage(dir string, image []byte, now time.Time) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	older, _ := os.ReadDir(dir) // the write reports a broken directory
	for _, e := range older[:max(0, len(older)+1-keptScreenshots)] {
		os.Remove(filepath.Join(dir, e.Name()))
	}
	file := filepath.Join(dir, now.UTC().Format("20060102T150405Z.")+strings.TrimPrefix(http.DetectContentType(image), "image/"))
	if err := os.WriteFile(file, image, 0o600); err != nil {
		return "", err
	}
	return file, nil
}

// streamReader adapts a libvirt stream to io.Reader.
type streamReader struct{ *libvirt.Stream }

func (s streamReader) Read(p []byte) (int, error) { return s.Recv(p) }

func readScreen(l *link, d *libvirt.Domain) ([]byte, error) {
	if err := requireIdleMonitor(d); err != nil {
		return nil, err
	}
	stream, err := l.NewStream(0)
	if err != nil {
		return nil, err
	}
	defer stream.Free()
	format, err := d.Screenshot(stream, 0, 0)
	if err != nil {
		return nil, err
	}
	if format != "image/png" {
		stream.Abort()
		return nil, fmt.Errorf("libvirt returned %s; PNG needs libvirt 9.0 and QEMU 7.1", format)
	}
	const limit = 4 * maxPixels
	image, err := io.ReadAll(io.LimitReader(streamReader{stream}, limit))
	if err != nil || len(image) == limit {
		stream.Abort()
		return nil, errors.Join(err, errors.New("the image is incomplete"))
	}
	return image, stream.Finish()
}

// shrinkImage turns a PNG image that exceeds maxScreenshot into a JPEG image that does not.
func shrinkImage(image []byte) ([]byte, error) {
	if len(image) <= maxScreenshot {
		return image, nil
	}
	size, err := png.DecodeConfig(bytes.NewReader(image))
	if err != nil {
		return nil, err
	}
	tooLarge := fmt.Errorf("the image of %dx%d pixels is too large", size.Width, size.Height)
	if size.Width*size.Height > maxPixels {
		return nil, tooLarge
	}
	pixels, err := png.Decode(bytes.NewReader(image))
	if err != nil {
		return nil, err
	}
	for _, quality := range []int{60, 20, 5} {
		var small bytes.Buffer
		if err := jpeg.Encode(&small, pixels, &jpeg.Options{Quality: quality}); err != nil || small.Len() <= maxScreenshot {
			return small.Bytes(), err
		}
	}
	return nil, tooLarge
}
