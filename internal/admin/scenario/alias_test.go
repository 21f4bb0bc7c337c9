package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The resource manager's scenarios use the whole language.
func TestAliases(t *testing.T) {
	files, err := filepath.Glob("../../core/rgmanager/testdata/scenario/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := feed(t, &Script{World: &World{}}, withAliases(string(text))); err != nil {
			t.Errorf("%s: %v", file, err)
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
