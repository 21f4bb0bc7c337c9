package simhost

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"strconv"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// WriteTPM simulates a running guest's write to its TPM. Each write stores a new, unique number.
func (h *Host) WriteTPM(name string) {
	h.w.tpmWrites++
	h.TPM[name] = h.w.tpmWrites
}

// RecordedTPM returns the number that WriteTPM stored in the TPM state of a record, or 0 if the TPM is blank.
func RecordedTPM(r vmrecord.Record) int {
	if !r.TPM.Exists() {
		return 0
	}
	n, _ := strconv.Atoi(string(r.TPM.Files["."]))
	return n
}

// RecordedImage returns the image on which a VM starts with a record.
func RecordedImage(service string, r vmrecord.Record) string {
	if len(r.Disks) == 0 {
		return image(service)
	}
	return r.Disks[0].Source
}

// ReadState implements vmrecord.Host.
func (h Hypervisor) ReadState(_ context.Context, svc conf.Service, base vmrecord.Record) (local vmrecord.Local, err error) {
	name := svc.FullName()
	err = h.onState("record", name, func() {
		m := h.VMState(name)
		local = vmrecord.Local{Record: base, Exists: m.Running || h.Defined[name], Running: m.Running, InTransition: m.Reason == "migrating"}
		if local.Exists {
			local.Record = vmrecord.Record{UUID: name, Definition: definition(name), Disks: base.Disks}
		}
		if m.Running {
			local.Disks = []vmrecord.Disk{{Target: "vda", Source: h.ImageOf(name)}}
		}
		local.TPM = &vmrecord.State{}
		if n := h.TPM[name]; n != 0 {
			local.TPM.Files, local.TPM.Modified = map[string][]byte{".": strconv.AppendInt(nil, int64(n), 10)}, int64(n)
		}
	})
	return local, err
}

// image returns the path of a VM's only disk, before any disk move.
func image(service string) string { return "/images/" + service }

// Locate implements vmrecord.Host. A disk is on a share, unless the host has not mounted that.
func (h Hypervisor) Locate(_ context.Context, svc conf.Service, _ string) (vmrecord.ImageStorage, error) {
	h.w.Lock()
	defer h.w.Unlock()
	if h.OldCopy(svc.FullName()) != nil {
		return vmrecord.ImageStorage{Kind: vmrecord.LocalStorage}, nil
	}
	return vmrecord.ImageStorage{Kind: vmrecord.SharedStorage, Mount: "/images"}, nil
}

// InstallState implements vmrecord.Host.
func (h Hypervisor) InstallState(_ context.Context, svc conf.Service, r vmrecord.Record) error {
	return h.onState("install", svc.FullName(), func() {
		h.TPM[svc.FullName()] = RecordedTPM(r)
		for _, d := range r.Disks {
			h.Images[svc.FullName()] = d.Source
		}
	})
}

// DefinitionFile implements vmrecord.Host. It returns no file, because simulated VMs are defined in libvirt.
func (h Hypervisor) DefinitionFile(context.Context, conf.Service) (vmrecord.XMLFile, error) {
	return vmrecord.XMLFile{}, nil
}

// CompleteArrival implements vmrecord.Host. It does nothing, because simulated VMs have no snapshots.
func (h Hypervisor) CompleteArrival(context.Context, conf.Service, vmrecord.Record) error { return nil }

// Define implements vmrecord.Host.
func (h Hypervisor) Define(_ context.Context, svc conf.Service, _ string) error {
	return h.onState("define", svc.FullName(), func() { h.Defined[svc.FullName()] = true })
}

// RemoveState implements vmrecord.Host.
func (h Hypervisor) RemoveState(_ context.Context, svc conf.Service, _ []*vmrecord.State) error {
	return h.onState("undefine", svc.FullName(), func() {
		if h.Runs[svc.FullName()] == nil {
			delete(h.Defined, svc.FullName())
		}
	})
}

func (h Hypervisor) onState(verb, name string, work func()) error {
	h.w.Lock()
	defer h.w.Unlock()
	if h.Muted() {
		return ErrMuted
	}
	return h.How(verb, name).Do(work)
}

// RecordFiles implements vmrecord.Files in memory. It is not safe for concurrent use.
type RecordFiles struct {
	Data map[string]map[string][]byte // by service and file name
	Full func() bool                  // reports whether writes should fail
}

func (f RecordFiles) Services() ([]string, error)      { return slices.Sorted(maps.Keys(f.Data)), nil }
func (f RecordFiles) Path(service, name string) string { return service + "/" + name }

func (f RecordFiles) List(service string) ([]string, error) {
	return slices.Sorted(maps.Keys(f.Data[service])), nil
}

func (f RecordFiles) Read(service, name string) ([]byte, error) {
	if data, ok := f.Data[service][name]; ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (f RecordFiles) Write(service, name string, data []byte) error {
	if f.Full() {
		return ErrInjected
	}
	if f.Data[service] == nil {
		f.Data[service] = map[string][]byte{}
	}
	f.Data[service][name] = data
	return nil
}

func (f RecordFiles) Remove(service, name string) error {
	delete(f.Data[service], name)
	return nil
}
