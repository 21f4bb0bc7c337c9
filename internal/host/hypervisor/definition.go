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

// maxDefinition is the size limit of a definition file, in bytes. A larger file is probably a disk image.
const maxDefinition = 4 << 20

// source is the definition from which a VM is started.
type source struct {
	xml       string // if empty, libvirt's local definition with the VM's name is used
	uuid      string // if empty, libvirt uses the existing UUID or generates one
	transient bool   // xml came from a file, so the domain is created without being defined
	file      string // path of that file
	modified  int64  // its modification time, in milliseconds since the Unix epoch
	record    vmrecord.Record
	devices   map[string]string // device paths that replace storage pool volumes, by image name (Host.bypassPools)
	direct    map[string]bool   // see domxml.PauseOnErrors
}

// fromFile reads a definition from a file. The result has no XML if the file does not exist.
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

// namesLibvirtFile reports whether the VM's xmlfile or path attribute leads, under any name, to the file in
// which libvirt itself stores the VM's definition. Undefining the domain would delete that file.
func namesLibvirtFile(svc conf.Service) bool {
	own, err := os.Stat(filepath.Join(definitionDir, svc.Name+".xml"))
	if err != nil {
		// If libvirt's file cannot be checked, for example on failed shared storage, assume that a configured
		// xmlfile or path refers to it.
		return !errors.Is(err, os.ErrNotExist) && svc.VM.XMLFile+svc.VM.Path != ""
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

// sourceOf returns the definition from which to start svc. It reads the xmlfile or, if that attribute is not
// set, the VM's file in the path directories. If the file does not exist, it uses the given XML. A file that
// exists but cannot be read is an error, because a fallback definition might describe a different VM.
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
	s.xml, s.uuid = domxml.Portable(s.xml), domain.UUID
	return s, nil
}

// readDefinition returns the text of the file from which svc is created, or "" if there is none
// (docs/dev/rhcs/rgmanager.md, "Virtual machines: actions").
func readDefinition(svc conf.Service) (string, error) {
	s, err := findSource(svc)
	return s.xml, err
}

// fileSource is findSource with a timeout.
func (h *Host) fileSource(ctx context.Context, svc conf.Service) (source, error) {
	return onStorage(ctx, h, svc.FullName()+" "+svc.VM.XMLFile+" "+svc.VM.Path, func() (source, error) { return findSource(svc) })
}

// findSource is like readDefinition but also returns the file's name and modification time.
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
				continue // this may be a directory of the VM's disk images
			}
			if s, err := fromFile(file); s.xml != "" || err != nil {
				return s, err
			}
		}
	}
	return source{}, nil
}

// readXML returns the text of file in UTF-8, without the byte order mark and the XML declaration, which
// might name another encoding. It returns "" if the file does not exist.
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
		return "", fmt.Errorf("%s is too large to be a VM definition: the limit is %d MiB", file, maxDefinition>>20)
	case strings.HasPrefix(text, "<?xml"):
		_, text, _ = strings.Cut(text, "?>")
	}
	return text, nil
}

// withDeadline runs f, which accesses files and may hang if their server does. It abandons f when ctx
// ends.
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
