package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestUnusualInput(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = `<cluster name="a" config_version="1"><clusternodes><clusternode name="first" nodeid="1"/></clusternodes></cluster>`
	utf16 := "\xFE\xFF\x00" + strings.Join(strings.Split(text, ""), "\x00")
	if err := errors.Join(os.WriteFile("wide", []byte(utf16), 0o600), os.WriteFile("deep", []byte(strings.Repeat("<a>", 2000)), 0o600),
		os.WriteFile("image", nil, 0o600), os.Truncate("image", 8<<30)); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"lsnode -c wide": "first", "lsnode -c deep": "nesting limit",
		"lsnode -c image": "16 MiB", "addvm v -c image": "16 MiB", "check image": "16 MiB", "diff image": "16 MiB",
	} {
		if got := play(&command{compat: compatOf(cluster.Release318)}, strings.Fields(args)...); !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("ccs_tool %s = %+v; want %q", args, got, want)
		}
	}
}
