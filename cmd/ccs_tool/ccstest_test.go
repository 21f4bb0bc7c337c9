package main

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// The page's examples, and what is wrong (docs/dev/rhcs/ccs_tool.md, "ccs_test").
func TestOldTest(t *testing.T) {
	ask := func(args ...string) result {
		c := &command{compat: compatOf(cluster.Release318)}
		return capture(c, func() int { return c.test(t.Context(), "ccs_test", args) })
	}
	refuseConnections(t)
	if got, want := ask("connect"), (result{"", "ccs_connect failed: Connection refused\n", 1}); got != want {
		t.Errorf("without cmand: %+v; want %+v", got, want)
	}
	wiretest.Serve(t, &fakeCmand{running: `<cluster name="alpha" config_version="1"/>`}, true)
	page, err := os.ReadFile("../../man/ccs_test.8")
	if err != nil {
		t.Fatal(err)
	}
	_, examples, _ := strings.Cut(string(page), ".Bd -literal\n$ ccs_test ")
	examples, _, _ = strings.Cut(examples, ".Ed")
	for example := range strings.SplitSeq(examples, "$ ccs_test ") {
		args, want, _ := strings.Cut(example, "\n")
		if got := ask(strings.Fields(args)...); got != (result{want, "", 0}) {
			t.Errorf("ccs_test %s = %+v; want %q", args, got, want)
		}
	}
	for args, want := range map[string]result{
		"connect force block other": {"Force is set.\nBlocking is set.\nSetting cluster name to other\nConnect successful.\n Connection descriptor = 1\n", "", 0},
		"connect block":             {"", "Blocking can only be used with \"force\".\n", 1},
		"connect other":             {"", "A cluster name can only be specified when using 'force'.\n", 1},
		"get 1":                     {"", "Wrong number of arguments.\n", 1},
		"get 1 /cluster/@none":      {"", "ccs_get failed: Invalid argument\n", 1},
		"get_list 1 /cluster/@name": {"", "Unknown command: get_list\n", 1},
		"":                          {"", testUsage, 1},
		"get -h":                    {testUsage, "", 0},
	} {
		if got := ask(strings.Fields(args)...); got != want {
			t.Errorf("ccs_test %s = %+v; want %+v", args, got, want)
		}
	}
}
