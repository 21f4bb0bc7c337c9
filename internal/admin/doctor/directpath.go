package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// directPath checks the network, the ports and the certificates for the VMs whose memory does not go through SSH.
func directPath(ctx context.Context, h *host, out *notes) error {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTime, fmt.Errorf("timed out after %v", loginTime))
	defer cancel()
	type route struct{ mapping, uri, node string }
	tested := map[route]bool{}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, svc := range readiness.VMsOf(h.Conf, h.Node.ID) {
		vm, allowed := svc.VM, h.Conf.AllowedNodes(svc.Domain)
		if !vm.Memory.Direct || len(allowed) < 2 {
			continue
		}
		first := func(node string) bool {
			r := route{vm.Mapping, vm.MigrationURI, node}
			defer func() { tested[r] = true }()
			return !tested[r]
		}
		if options, _ := vm.MigrateFlags(); slices.ContainsFunc(options, isParallel) {
			out.advise("editor "+h.File+" # remove the option, or set migration_transport=\"ssh\"",
				"%s migrates in one stream despite its migrate_options, because QEMU can crash if it loses a parallel stream of the direct path", svc.FullName())
		}
		if vm.Memory.TLS && first(h.Node.Name) {
			if err := h.Certificates(vm); err != nil {
				report := out.fault
				if errors.Is(err, cluster.ErrExpires) {
					report = out.warn
				}
				report("ls -l /etc/pki/qemu # QEMU's user must read ca-cert.pem, server-cert.pem, server-key.pem, client-cert.pem and client-key.pem", "migrations with TLS need valid certificates on the node: %v", err)
			}
		}
		for _, n := range h.peers() {
			if slices.Contains(allowed, n.ID) && first(n.Name) {
				wg.Go(func() {
					switch err := h.DirectPath(ctx, vm, n.Name); {
					case errors.As(err, new(cluster.Detour)):
						out.warn("ip address; nft list ruleset # on both nodes", "the direct path to %s does not work: %v", n.Name, err)
					case err != nil:
						out.peerFault(n.Name, "ip address; nft list ruleset # on both nodes", "VMs cannot migrate from the node to %s on the direct path: %v", n.Name, err)
					}
				})
			}
		}
	}
	return nil
}

func isParallel(f conf.MigrateFlag) bool {
	return f.Name == "--parallel" || f.Name == "--parallel-connections" && f.Number > 1
}
