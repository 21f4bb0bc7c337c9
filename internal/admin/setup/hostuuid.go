package setup

import (
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// libvirtTime limits the query of libvirt, which probes QEMU after its start.
const libvirtTime = 15 * time.Second

// hostUUID returns libvirt's host UUID, or "" if libvirt does not answer. It runs virsh, because ccs is a static binary.
func hostUUID(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, libvirtTime)
	defer cancel()
	cmd, out := exec.Command("virsh", "-c", conf.DefaultURI, "capabilities"), proc.Head(4<<20)
	cmd.Stdout = out
	var capabilities struct {
		UUID string `xml:"host>uuid"`
	}
	if proc.Run(ctx, cmd) != nil || xml.Unmarshal([]byte(out.Raw()), &capabilities) != nil {
		return ""
	}
	return capabilities.UUID
}

// SharedHostUUIDs describes each group of hosts that have the same Answer.HostUUID. `uuids` is keyed by node name.
func SharedHostUUIDs(uuids map[string]string) (warnings []string) {
	groups := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(uuids)) {
		groups[uuids[name]] = append(groups[uuids[name]], name)
	}
	for _, uuid := range slices.Sorted(maps.Keys(groups)) {
		if names := groups[uuid]; uuid != "" && len(names) > 1 {
			warnings = append(warnings, fmt.Sprintf("no VM can migrate between %s, because they have the same libvirt host UUID %s; on all but one of them, run:\n    %s",
				strings.Join(names, ", "), uuid, readiness.HostUUIDCommand))
		}
	}
	return warnings
}
