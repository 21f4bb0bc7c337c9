package watchdog

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"fangnetz/internal/host/qemuproc"
)

// Only a reset ends a start that libvirtd is blocked in. The mark of a start that has ended must cause none, even if its
// cmand has died or hangs, so the process asks libvirtd itself.

// openStarts is the scanner's state for the unanswered starts.
type openStarts struct {
	asking sync.Map // the VMs whose query has not returned
	told   string
}

func (s *openStarts) follow(p *process, guests map[string]qemuproc.Run) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(guests)), func(name string) bool { return !guests[name].Starting })
	urgent := p.mustKill()
	for _, name := range names {
		if _, busy := s.asking.LoadOrStore(name, true); busy {
			continue
		}
		go func() {
			defer s.asking.Delete(name)
			p.o.processes.Starts.Settle(name, func(mark qemuproc.Mark) bool {
				// In an ordinary start, cmand gets the answer.
				return (mark.Abandoned || urgent) && p.o.StartEnded != nil && p.o.StartEnded(name, mark)
			})
		}()
	}
	if !urgent {
		names = nil
	}
	list := strings.Join(names, ", ")
	if list != "" && list != s.told {
		p.queueLog(p.o.Warn, "libvirtd has not answered a start; this node reboots unless that start ends", "vms", list)
	}
	s.told = list
}
