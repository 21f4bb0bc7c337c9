package diskuse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/domxml"
)

// Defined returns the domains that this host's libvirt has defined or runs, each with all its disks. Of a managed
// VM, it returns only the disks that `managed` omits, such as read-only ones, because this host's definition can be
// outdated. `root` is empty except in tests.
func Defined(root string, managed []VM) (all []VM) {
	for dir, parse := range map[string]func(string) (domxml.Domain, error){"/etc/libvirt/qemu": domxml.Parse, "/run/libvirt/qemu": domxml.ParseStatus} {
		files, _ := filepath.Glob(root + dir + "/*.xml")
		for _, file := range files {
			text, _ := os.ReadFile(file)
			domain, _ := parse(string(text)) // an invalid definition has no disks
			if slices.ContainsFunc(managed, func(vm VM) bool { return vm.Name == domain.Name && len(vm.Images) > 0 }) {
				domain.Disks = slices.DeleteFunc(domain.Disks, domxml.Disk.Durable)
			}
			all = append(all, withAllImages(domain))
		}
	}
	slices.SortStableFunc(all, func(a, b VM) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func withAllImages(domain domxml.Domain) VM {
	vm := VM{Name: domain.Name}
	for _, d := range domain.Images() {
		names := []string{d.Image()}
		if d.Source.File == "" { // the lookup of a file could hang
			names = append(names, Resolve(d.Image()))
		}
		vm.Images = append(vm.Images, Image{Names: names, Device: deviceOf(names).ID()})
	}
	return vm
}
