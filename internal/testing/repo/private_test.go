package repo

import (
	"os"
	"regexp"
	"testing"
)

func TestManualOpensNothingToLocalUsers(t *testing.T) {
	for page, rule := range map[string]struct{ command, private string }{
		"docs/vms.md":       {`--graphics vnc.*`, `listen=(socket|none)`},
		"docs/backup.md":    {`.*qemu-img create .*`, `umask 077`},
		"man/cmannotifyd.8": {`install .*webhook`, `-m 700`},
	} {
		text, err := os.ReadFile(page)
		commands := regexp.MustCompile(rule.command).FindAll(text, -1)
		if err != nil || len(commands) == 0 {
			t.Errorf("%s lacks %q: %v", page, rule.command, err)
		}
		for _, command := range commands {
			if !regexp.MustCompile(rule.private).Match(command) {
				t.Errorf("%s has %q; want %s", page, command, rule.private)
			}
		}
	}
}
