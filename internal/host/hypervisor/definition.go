package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

// maxDefinition is more than any definition takes: what is longer is an image.
const maxDefinition = 4 << 20

// source is what a machine is started from.
type source struct {
	xml       string // empty: what libvirt has here under its name
	uuid      string // empty: libvirt knows, or makes one up
	transient bool   // from a file: it is created, not defined
	file      string // that file
	modified  int64  // the time of that file, in milliseconds since the epoch
	record    vmrecord.Record
	devices   map[string]string // see bypassPools
}

// fromFile returns the source in a file; it has no XML if the file does not exist.
func fromFile(file string) (s source, err error) {
	s.file = file
	s.xml, err = readXML(file)
	if info, err := os.Stat(file); err == nil {
		s.modified = info.ModTime().UnixMilli()
	}
	return s, err
}

func (s source) xmlFile() vmrecord.XMLFile {
	return vmrecord.XMLFile{Path: s.file, Text: s.xml, Modified: s.modified}
}

// namesLibvirtFile reports whether cluster.conf names the file in which libvirt keeps the
// definition of a VM, under any path. Undefining the domain would delete that file.
func namesLibvirtFile(svc conf.Service) bool {
	own, err := os.Stat(filepath.Join(definitionDir, svc.Name+".xml"))
	if err != nil {
		return !errors.Is(err, os.ErrNotExist) && svc.VM.XMLFile+svc.VM.Path != "" // a shared directory may be failing
	}
	files := []string{svc.VM.XMLFile}
	for _, dir := range filepath.SplitList(svc.VM.Path) {
		files = append(files, filepath.Join(dir, svc.Name), filepath.Join(dir, svc.Name+".xml"))
	}
	return slices.ContainsFunc(files, func(file string) bool {
		info, err := os.Stat(file)
		return err == nil && os.SameFile(info, own)
	})
}

// sourceOf returns what svc is started from: the first that exists of the
// xmlfile, a file in path, the definition given. A file that is there and
// cannot be read is an error: another definition might be another machine.
func (h *Host) sourceOf(ctx context.Context, svc conf.Service, given string) (source, error) {
	s, err := h.fileSource(ctx, svc)
	if err != nil {
		return source{}, err
	}
	if s.transient = s.xml != ""; !s.transient {
		s.xml = given
	}
	if s.xml == "" {
		return s, nil
	}
	domain, err := domxml.Parse(s.xml)
	if err != nil {
		return source{}, fmt.Errorf("cannot parse the definition: %v", err)
	}
	if domain.Name != svc.Name {
		return source{}, fmt.Errorf("the definition is for a VM named %q", domain.Name)
	}
	s.uuid = domain.UUID
	return s, nil
}

// readDefinition returns the text of the file that svc is to be created from;
// empty when there is none (rgmanager, "Virtual machines: actions").
func readDefinition(svc conf.Service) (string, error) {
	s, err := findSource(svc)
	return s.xml, err
}

// fileSource is findSource with a timeout.
func (h *Host) fileSource(ctx context.Context, svc conf.Service) (source, error) {
	return onStorage(ctx, h, svc.FullName()+" "+svc.VM.XMLFile+" "+svc.VM.Path, func() (source, error) { return findSource(svc) })
}

// findSource is readDefinition that also returns the name of the file.
func findSource(svc conf.Service) (source, error) {
	if svc.VM.XMLFile != "" {
		return fromFile(svc.VM.XMLFile)
	}
	if svc.VM.Path == "/etc/xen" {
		return source{}, nil
	}
	for _, dir := range filepath.SplitList(svc.VM.Path) {
		if dir == "" {
			continue
		}
		for _, file := range []string{filepath.Join(dir, svc.Name), filepath.Join(dir, svc.Name+".xml")} {
			if st, err := os.Stat(file); err == nil && st.IsDir() {
				continue // of its images, perhaps
			}
			if s, err := fromFile(file); s.xml != "" || err != nil {
				return s, err
			}
		}
	}
	return source{}, nil
}

// readXML returns the text of file in UTF-8, without what says that it was in another
// encoding; empty when there is no such file.
func readXML(file string) (string, error) {
	f, err := os.Open(file)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxDefinition+1))
	if err != nil {
		return "", err
	}
	text, fault := conf.Decode(file, b)
	text = strings.TrimPrefix(text, "\uFEFF")
	switch {
	case fault != nil:
		return "", conf.Faults{*fault}
	case !strings.HasPrefix(strings.TrimSpace(text), "<"):
		return "", fmt.Errorf("%s is not XML; Xen xm configuration files are not supported", file)
	case len(b) > maxDefinition:
		return "", fmt.Errorf("%s is too large to be a VM definition", file)
	case strings.HasPrefix(text, "<?xml"):
		_, text, _ = strings.Cut(text, "?>")
	}
	return text, nil
}

// withDeadline runs f, which looks at files and may hang where their server does:
// when ctx ends it is left behind.
func withDeadline[T any](ctx context.Context, f func() (T, error)) (T, error) {
	v, err := wait.Call(ctx, func(context.Context) (T, error) { return f() })
	if err != nil && errors.Is(err, context.Cause(ctx)) {
		err = errStorageHangs(err)
	}
	return v, err
}

func errStorageHangs(cause error) error {
	return fmt.Errorf("the storage that holds the VM's files is not responding: %w", cause)
}
