package cluster

import (
	"fmt"
	"regexp"
	"strings"
)

// An entry of release 0.8 or older has only a sentence. The wording in this file is that stored format, and must not
// follow today's.

// NewVersion returns the config_version that an entry of the kind EntryUpdate has proposed, or 0.
func (e Entry) NewVersion() int {
	var from, to int
	if e.Version != 0 {
		return e.Version
	}
	if _, err := fmt.Sscanf(e.Reason, "version %d to %d", &from, &to); err != nil {
		return 0
	}
	return to
}

// Fencing returns the facts of an entry of the kind EntryFence.
func (e Entry) Fencing() FenceReport {
	if e.Fence != nil {
		return *e.Fence
	}
	return e.fencing08()
}

var attempt08 = regexp.MustCompile(`(?s)^(?:(.*?); )?(?:method "([^"]*)", )?device "([^"]*)"(?:, agent (\S+?))?(?:: (.*))?$`)

func (e Entry) fencing08() FenceReport {
	r := FenceReport{Kind: FencedByAgent}
	switch {
	case strings.HasSuffix(e.By, "(fence_node)"):
		r.Kind = FencedOnRequest
	case e.By != "":
		return FenceReport{Kind: FencedByOverride, Cause: strings.TrimPrefix(strings.TrimPrefix(e.Reason, "overridden"), ": ")}
	}
	switch m := attempt08.FindStringSubmatch(e.Reason); {
	case m != nil:
		r.Cause, r.Method, r.Device, r.Agent, r.Error = m[1], m[2], m[3], m[4], m[5]
	case e.Result == Success:
		r.Cause = e.Reason
	default:
		r.Error = e.Reason
	}
	return r
}
