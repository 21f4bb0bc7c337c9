package conf

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSizeLimit(t *testing.T) {
	image := filepath.Join(t.TempDir(), "disk.img")
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, 8<<30)); err != nil {
		t.Fatal(err)
	}
	large := make([]byte, MaxSize+1)
	_, fromFile := ReadFile(image)
	_, fromPipe := Read(bytes.NewReader(large))
	_, parsed := Parse("c", large)
	for i, err := range []error{fromFile, fromPipe, parsed} {
		if err == nil || !strings.Contains(err.Error(), "16 MiB") {
			t.Errorf("case %d: %v; want the limit named", i, err)
		}
	}
}

func TestStructureLimits(t *testing.T) {
	nested := func(levels int) string {
		return "<cluster>" + strings.Repeat("<a>", levels-1) + strings.Repeat("</a>", levels-1) + "</cluster>"
	}
	parse(t, nested(maxDepth))
	if OverLimit([]byte("<cluster>" + strings.Repeat("<a/>", 199_999) + "</cluster>")) {
		t.Error("200000 elements are over the limit")
	}
	wide := "<cluster"
	for i := range maxAttributes + 1 {
		wide += fmt.Sprintf(` a%d=""`, i)
	}
	for _, c := range []struct{ text, want string }{
		{nested(maxDepth + 1), "nesting limit is 1024"},
		{wide + "/>", "too many attributes"},
		{"<cluster>" + strings.Repeat("<a/>", 200_000) + "</cluster>", "the limit is 200000"},
		{strings.Repeat("rgmanager: <notice> started\n", 5000), "text outside the root"},
		{strings.Repeat("<notice> started\n", 500), "too many errors"},
	} {
		_, parsed := Parse("c", []byte(c.text))
		_, edited := Edit("c", []byte(c.text))
		for _, err := range []error{parsed, edited} {
			if faults, _ := err.(Faults); len(faults) > maxErrors+1 || !strings.Contains(faults.Error(), c.want) {
				t.Errorf("%d errors: %.200v; want %q", len(faults), err, c.want)
			}
		}
	}
}
