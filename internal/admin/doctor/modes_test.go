package doctor

import (
	"os"
	"testing"
)

func TestWrongModeAdvisesChmod(t *testing.T) {
	h := healthy(t).write()
	key := (&host{Host: h}).path("/etc/cluster/authkey")
	if err := os.Chmod(key, 0o644); err != nil {
		t.Fatal(err)
	}
	if found := Examine(t.Context(), h).Findings; len(found) != 1 || found[0].Command != "chmod 0400 "+key {
		t.Errorf("the findings are %+v", found)
	}
}
