package scenario

import (
	"os"
	"path/filepath"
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

// The files in testdata/0.2.0 stand for users' scenarios. Never regenerate them.
func TestScenariosOfPreviousRelease(t *testing.T) {
	files, err := filepath.Glob("testdata/0.2.0/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, script := range []string{string(text), withAliases(string(text))} {
			if _, err := feed(t, &Script{World: &World{}}, script); err != nil {
				t.Errorf("%s: %v", file, err)
				break
			}
		}
	}
}

func withAliases(script string) string {
	for name, alias := range aliases {
		script = strings.ReplaceAll(script, "\n"+name+" ", "\n"+alias+" ")
		script = strings.ReplaceAll(script, "\n"+name+"\n", "\n"+alias+"\n")
	}
	return script
}

func TestAliasesNameOneCommand(t *testing.T) {
	for name, alias := range aliases {
		text, err := help(alias)
		if err != nil || strings.Count(text, "\n") != 2 || !strings.Contains(text, "(alias: "+name+")") {
			t.Errorf("help %s = %q, %v", alias, text, err)
		}
	}
}
