package conf

import (
	"slices"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// defaultReadyTimeout is the default of ready_timeout. It also applies to a <service>.
const defaultReadyTimeout = 300 * time.Second

// Guest holds the attributes of a VM that concern its operating system.
type Guest struct {
	ReadyAgent   bool   // ready="agent"
	ReadyProgram string // takes precedence over ReadyAgent
	ReadyDelay   time.Duration
	ReadyTimeout time.Duration
	Heartbeat    bool // heartbeat="agent"
	StaysOff     bool // guest_shutdown="disable", of the VM or else of <rm>
}

// ProbesReady reports whether the owner must find out when the guest is ready.
func (g Guest) ProbesReady() bool { return g.ReadyAgent || g.ReadyProgram != "" }

// Guest returns the guest attributes of a VM, or the defaults for a <service>.
func (s *Service) Guest() Guest {
	if s.VM == nil {
		return Guest{ReadyTimeout: defaultReadyTimeout}
	}
	return s.VM.Guest
}

// toggle is an attribute with two keywords.
type toggle struct{ key, off, on string }

var (
	consoleToggle       = toggle{"console", "admins", "operators"}
	drbdToggle          = toggle{"drbd", "manual", "manage"}
	readyToggle         = toggle{"ready", "started", "agent"}
	heartbeatToggle     = toggle{"heartbeat", "none", "agent"}
	guestShutdownToggle = toggle{"guest_shutdown", "restart", "disable"}
)

func (t toggle) property(on bool) property {
	if on {
		return property{key: t.key, value: t.on}
	}
	return property{key: t.key, value: t.off}
}

func (r *reader) toggle(e *etree.Element, t toggle, to *bool) {
	switch v, _ := attr(e, t.key); strings.ToLower(v) {
	case "":
	case t.off:
		*to = false
	case t.on:
		*to = true
	default:
		r.ignore(e, t.key, "%s %q is ignored: expected %s or %s", t.key, v, t.off, t.on)
	}
}

func (r *reader) guest(e *etree.Element, g *Guest) {
	r.toggle(e, readyToggle, &g.ReadyAgent)
	r.toggle(e, heartbeatToggle, &g.Heartbeat)
	r.toggle(e, guestShutdownToggle, &g.StaysOff)
	r.text(e, "ready_program", &g.ReadyProgram)
	r.wholeSeconds(e, "ready_delay", &g.ReadyDelay)
	timeout := time.Duration(-1)
	if r.wholeSeconds(e, "ready_timeout", &timeout); timeout == 0 {
		r.ignore(e, "ready_timeout", "ready_timeout 0 is ignored: expected at least 1")
	} else if timeout > 0 {
		g.ReadyTimeout = timeout
	}
}

// checkGuest reports guest attributes that cannot have their full effect.
func (r *reader) checkGuest(e *etree.Element, svc *Service) {
	g := svc.Guest()
	if g.ReadyDelay >= g.ReadyTimeout {
		r.warn(e, "ready_delay", "ready_delay %s of %s is cut short by ready_timeout %s; raise the timeout", sec(g.ReadyDelay), svc.FullName(), sec(g.ReadyTimeout))
	}
	if g.Heartbeat && svc.VM.FaultTimeout == 0 {
		r.fault(Advice, e, "heartbeat", `if %s hangs, it is reported but not restarted; add fault_timeout="60" to restart it`, svc.FullName())
	}
}

func (g Guest) properties() []property {
	return []property{readyToggle.property(g.ReadyAgent), {key: "ready_program", hidden: g.ReadyProgram},
		{key: "ready_delay", value: sec(g.ReadyDelay)}, {key: "ready_timeout", value: sec(g.ReadyTimeout)},
		heartbeatToggle.property(g.Heartbeat), guestShutdownToggle.property(g.StaysOff)}
}

// Predecessors splits the value of the attribute `after` into its distinct names.
func Predecessors(after string) (names []string) {
	for name := range strings.SplitSeq(after, ",") {
		if name = strings.TrimSpace(name); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
