package scenario

import (
	"strings"
	"testing"
)

func TestOnlyWordingIsIgnored(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"log on n1: old\nstart vm:a on n1", "start vm:a on n1\nlog on n1: new", true},
		{"reply to n1: Failure on n2: old: text", "reply to n1: Failure on n2", true},
		{"reply to n1: Failure: old\n  more", "reply to n1: Failure: new", true},
		{"reply to n1: Failure, on n2: old", "reply to n1: Failure, on n2: new", true},
		{"history: start vm:a to n1: Success: old", "history: start vm:a to n1: Success: new", true},
		{"reply to n1: Failure: vm:a: old\nvm:b: old", "reply to n1: Failure: vm:a: new\nvm:b: new", true},
		{"n1 illegal: old", "n1 illegal: new", true},
		{"vm:a is impaired: old: text", "vm:a is impaired: new", true},
		{"service:my db failed to stop: old", "service:my db failed to stop: new", true},
		{"vm:a is not ready on fd00::1: old", "vm:a is not ready on fd00::1: new", true},
		{"If n1 fails, vm:a, vm:b cannot restart: old.", "If n1 fails, vm:a, vm:b cannot restart: new.", true},
		{"n1 draining\nstopped: old", "n1 draining\nstopped: new", true},
		{"vm:a is impaired: why", "vm:a is down: why", false},
		{"vm:a is impaired: why", "vm:b is impaired: why", false},
		{"vm:a is down: why\nvm:b is down: why", "vm:a is down: why", false},
		{"vm:a is down: why\nvm:a has no failover target", "vm:a is down: why", false},
		{"vm:a is not ready on n1: why", "vm:a is not ready on n2: why", false},
		{"If n1 fails, vm:a cannot restart: why.", "If n1 fails, vm:a will stop: why.", false},
		{"If n1 fails, vm:a, vm:b will stop: why.", "If n1 fails, vm:a, vm:c will stop: why.", false},
		{"At risk if a node fails: 1 of 2 started services.", "At risk if a node fails: 2 of 2 started services.", false},
		{"n1: 1 GiB of 4 GiB allocated", "n1: 2 GiB of 4 GiB allocated", false},
		{"start vm:a on n1", "start vm:a on n2", false},
		{"stop vm:a on n1\nstart vm:a on n2", "start vm:a on n2\nstop vm:a on n1", false},
		{"reply to n1: Failure: why\nstart vm:a on n1", "reply to n1: Failure: why", false},
		{"reply to n1: Success on n1", "reply to n1: Success on n2", false},
		{"reply to n1: Success on fd00::1", "reply to n1: Success on fd00::2", false},
		{"reply to n1: Failure: Service is frozen", "reply to n1: Failure: why", false},
		{"reply to n1: Failure, on n2: why", "reply to n1: Failure, on n3: why", false},
		{"reply to n1: Service not runnable: cannot run exclusive", "reply to n1: Service not runnable", false},
		{"history: start vm:a to n1: Success: why", "history: start vm:a to n1: Failure: why", false},
		{"n1 good: why", "n1 better: why", false},
		{"vm:a n1 started", "vm:a n1 started frozen", false},
		{"Member Status: Quorate\n n1 1 Online", "Member Status: Quorate\n n1 1 Offline", false},
		{"wait 5s", "wait 6s", false},
	} {
		if same := facts(c.a) == facts(c.b); same != c.same {
			t.Errorf("%q and %q: same = %v, want %v", c.a, c.b, same, c.same)
		}
	}
}

func TestAliasesNameOneCommand(t *testing.T) {
	for name, alias := range aliases {
		text, err := help(alias)
		if err != nil || strings.Count(text, "\n") != 2 || !strings.Contains(text, "(alias: "+name+")") {
			t.Errorf("help %s = %q, %v", alias, text, err)
		}
	}
}
