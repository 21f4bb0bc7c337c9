package app

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/beevik/etree"

	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// servicesDir returns the directory that holds a journal of started resources for each service that runs on
// this node.
func servicesDir(p paths) string { return filepath.Join(p.runDir, "services") }

// openServices returns the resource.Host that runs this node's services. It learns which services are running
// from their journals, which a reboot removes.
func openServices(p paths, vmHost *hypervisor.Host, log *slog.Logger) (*resource.Host, error) {
	journal, err := resource.OpenJournal(servicesDir(p))
	if err != nil {
		return nil, fmt.Errorf("cannot determine which services run on this node: %w", err)
	}
	agents := resource.Program{StateDir: filepath.Join(servicesDir(p), "agents"), Reset: resetHost(log)}
	h := resource.NewHost(func(ctx context.Context, c resource.Call) error {
		if c.Type == "vm" {
			return runVM(ctx, vmHost, c)
		}
		return agents.Run(ctx, c)
	}, journal)
	// The last warning about hung agents is kept, so that the frequent calls of h.Agents do not repeat it.
	var said atomic.Value
	h.Agents = func(ctx context.Context) (resource.Agents, error) {
		known, hung, err := resource.Known(ctx, resource.AgentDir)
		if text := strings.Join(hung, "; "); err == nil && said.Swap(text) != text && text != "" {
			log.Warn(text)
		}
		return known, err
	}
	h.Note = func(group, text string) { log.Warn(text, "service", group) }
	return h, nil
}

// runVM uses the hypervisor to perform the action of the RHCS vm agent, for a VM inside a service
// (docs/dev/rhcs/rgmanager.md, "Virtual machines: actions").
func runVM(ctx context.Context, h *hypervisor.Host, c resource.Call) error {
	svc, err := vmOf(c)
	if err != nil {
		return err
	}
	if c.Limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Limit)
		defer cancel()
	}
	switch c.Action {
	case "start":
		return h.Start(ctx, svc, "")
	case "stop":
		if c.Hard {
			return h.Destroy(ctx, svc.Name)
		}
		if c.First {
			// This stop only cleans up a VM that may have been started outside the cluster. Fail at once if
			// libvirt does not answer, so that a host without libvirtd does not wait for it at each boot.
			vm, _, err := h.VM(ctx, svc.Name)
			if err != nil {
				return err
			}
			if vm.Suspended() && !svc.VM.NoKill { // a shutdown would resume it, although it may run on another node
				return h.Destroy(ctx, svc.Name)
			}
		}
		return h.Stop(ctx, svc)
	case "status":
		health, err := h.Check(ctx, svc, c.Depth > 0)
		if err == nil && !health.OK {
			err = fmt.Errorf("%s is %s", c.Resource, health.Detail)
		}
		return err
	}
	return nil
}

// vmOf converts the attributes of an agent call into a VM, as if they were a <vm> element in
// cluster.conf.
func vmOf(c resource.Call) (conf.Service, error) {
	doc := etree.NewDocument()
	rm := doc.CreateElement("cluster").CreateElement("rm")
	vm := rm.CreateElement("vm")
	for _, a := range c.Attrs {
		vm.CreateAttr(a.Key, a.Value)
	}
	text, err := doc.WriteToString()
	if err != nil {
		return conf.Service{}, err
	}
	read, err := conf.Parse(c.Resource, []byte(text))
	if err != nil {
		return conf.Service{}, err
	}
	// Validation errors are ignored, because a cluster.conf without nodes always has some.
	config, _ := read.Config()
	svc := config.Service("vm:" + strings.TrimPrefix(c.Resource, "vm:"))
	if svc == nil {
		return conf.Service{}, fmt.Errorf("%s has no name", c.Resource)
	}
	return *svc, nil
}
