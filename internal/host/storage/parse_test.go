package storage

import (
	"math/rand/v2"
	"strings"
	"testing"

	"fangnetz/internal/sys/mounts"
)

func TestSetLVMLockd(t *testing.T) {
	for before, want := range map[string]string{
		"":                                    "\nglobal {\n\tuse_lvmlockd = 1\n}\n",
		"global {\n\t# use_lvmlockd = 0\n}\n": "global {\n\tuse_lvmlockd = 1\n\t# use_lvmlockd = 0\n}\n",
		"global\n{ locking_type=3 use_lvmlockd=0 }":      "global\n{  use_lvmlockd=1 }",
		`d { f = [ "}#\"" ] } global/use_lvmlockd = "0"`: `d { f = [ "}#\"" ] } global/use_lvmlockd = 1`,
		"\nglobal {":     "line 2: section global is not closed",
		"global { x = }": "line 1: global/x has no value",
		"}":              "line 1: unexpected }",
	} {
		got, err := SetLVMLockd(before, true)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", before, got, want)
		}
	}
}

// Edits of well-formed files are reversible and keep other text. Truncated files cause no panic.
func TestSetLVMLockdProperties(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for range 2000 {
		text := ""
		for range random.IntN(4) {
			text += pick("global", "local") + pick("{", " {\n", " # keep {\n{")
			for range random.IntN(4) {
				text += pick("use_lvmlockd=0", "locking_type = 3", `keep = ["a}", '#']`, "# keep \"\n", "keep { x = 1 }") + pick(" ", "\n")
			}
			text += "}\n"
		}
		on, err := SetLVMLockd(text, true)
		off, _ := SetLVMLockd(on, false)
		if again, _ := SetLVMLockd(off, true); err != nil || again != on || on == off || strings.Count(on, "keep") != strings.Count(text, "keep") {
			t.Fatalf("%q became %q, then %q: %v", text, on, again, err)
		}
		SetLVMLockd(text[:random.IntN(len(text)+1)], true)
	}
}

func TestClusteredMounts(t *testing.T) {
	got := clustered(mounts.Table{{Type: "ext4"}, {Type: "gfs2", Options: []string{"lockproto=lock_nolock"}}, {Type: "gfs2", Point: "/d"}})
	if len(got) != 1 || got[0].Point != "/d" {
		t.Errorf("got %v, want only /d", got)
	}
}
