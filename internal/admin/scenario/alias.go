package scenario

import "cmp"

// aliases gives a descriptive name to commands whose short name is ambiguous.
// Both names are accepted; help and the manual show the descriptive one.
var aliases = map[string]string{
	"wary":        "up-unclean",
	"cut":         "isolate",
	"killed":      "kill-cmand",
	"left":        "cmand-exited",
	"ready":       "evaluate",
	"fenced":      "fence-succeeded",
	"unfenced":    "fence-failed",
	"acknowledge": "fence_ack_manual",
	"elapse":      "expire-timer",
	"pass":        "advance-time",
	"stray":       "stop-unmanaged",
	"running":     "start-unmanaged",
	"sight":       "probe",
	"fails":       "inject-failure",
	"lies":        "inject-false-success",
	"works":       "clear-failure",
	"wants":       "would-start",
}

func (v verb) preferredName() string { return cmp.Or(aliases[v.name], v.name) }

func (v verb) hasName(name string) bool { return name == v.name || name == v.preferredName() }
