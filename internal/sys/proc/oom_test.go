package proc

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// The scores are positive, because only a privileged process may set a negative one.
func TestChildrenDoNotInheritOOMScore(t *testing.T) {
	before, err := os.ReadFile(ownOOMFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		oomGuard.own, oomGuard.children = "", ""
		os.WriteFile(ownOOMFile, before, 0)
	})
	if err := os.WriteFile(ownOOMFile, []byte("1000"), 0); err != nil {
		t.Fatal(err)
	}
	if err := setOwnOOMScore("999"); err != nil {
		t.Skip(err)
	}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			cmd, out := exec.Command("cat", ownOOMFile), Head(100)
			cmd.Stdout = out
			if err := Run(t.Context(), cmd); err != nil || out.String() != "1000\n" {
				t.Errorf("the child has oom_score_adj %q, want 1000: %v", out, err)
			}
		})
	}
	wg.Wait()
	if own, _ := os.ReadFile(ownOOMFile); strings.TrimSpace(string(own)) != "999" {
		t.Errorf("the parent has oom_score_adj %q after the starts, want 999", own)
	}
}
