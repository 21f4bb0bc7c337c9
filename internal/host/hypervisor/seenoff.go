package hypervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// A hung libvirtd can finish a request later, and a starting one acts on its own lists. The lack of a QEMU process
// therefore shows that a VM stays off only if no start is unanswered, and no such list has the VM.

// resumeList has the UUIDs of the guests that libvirt-guests starts at boot.
const resumeList = "/var/lib/libvirt/libvirt-guests"

// SeenOff returns those of the named VMs that are off and stay off. It does not ask libvirtd. The caller must know
// that none of them is migrating to this node.
func (h *Host) SeenOff(ctx context.Context, names []string) map[string]cluster.OffVM {
	ctx, cancel := withLimit(ctx, h.limits.storage)
	defer cancel()
	// A disk that does not answer rules nothing out.
	off, _ := wait.Call(ctx, func(context.Context) (map[string]cluster.OffVM, error) { return h.seenOff("", names), nil })
	return off
}

// seenOff is SeenOff for the files below a root.
func (h *Host) seenOff(root string, names []string) map[string]cluster.OffVM {
	off := map[string]cluster.OffVM{}
	for _, name := range names {
		elsewhere := slices.ContainsFunc(h.at(name), func(c *conn) bool { return c.pidDir == "" })
		if h.runs == nil || elsewhere {
			continue
		}
		domain, err := definitionOnDisk(root, name)
		if err != nil || startsByItself(root, name, domain.UUID) {
			continue
		}
		if runs, err := h.runs([]string{name}); err == nil && len(runs) == 0 {
			off[name] = cluster.OffVM{HasState: hasStateFiles(root, name, domain)}
		}
	}
	return off
}

// definitionOnDisk reads libvirt's file of a VM. The result is empty if the VM is not defined.
func definitionOnDisk(root, name string) (domxml.Domain, error) {
	text, err := os.ReadFile(filepath.Join(root, definitionDir, name+".xml"))
	if errors.Is(err, fs.ErrNotExist) {
		return domxml.Domain{}, nil
	} else if err != nil {
		return domxml.Domain{}, err
	}
	return domxml.Parse(string(text))
}

func startsByItself(root, name, uuid string) bool {
	link := filepath.Join(root, definitionDir, "autostart", name+".xml")
	list, err := os.ReadFile(root + resumeList)
	listed := err != nil && !errors.Is(err, fs.ErrNotExist) || strings.Contains(string(list), uuid)
	return mayExist(link) || mayExist(link+".once") || uuid != "" && listed
}

func hasStateFiles(root, name string, domain domxml.Domain) bool {
	return slices.ContainsFunc([]string{nvramPath(domain, name), tpmPath(domain, domain.UUID)}, func(path string) bool {
		return path != "" && mayExist(root+path)
	})
}

func mayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
