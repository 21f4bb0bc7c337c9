package daemon_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"fangnetz/internal/api/wire"
)

func TestDetailsAndAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := observedCluster(t)
		defer c.Close()
		for _, name := range []string{"a", "b", "c"} {
			want := []string{fmt.Sprint("192.0.2.", c.Service(1, "vm:"+name).Owner)}
			if got, err := c.Node(1).Addresses(t.Context(), "vm:"+name); !slices.Equal(got[name], want) {
				t.Errorf("Addresses(%s) = %v, %v; want %v", name, got, err, want)
			}
		}
		if got, err := c.Node(1).Details(t.Context(), "vm:a"); err != nil || got.Interfaces == nil || got.Snapshots == nil {
			t.Errorf("Details = %#v, %v; want two lists", got, err)
		}
		invalid := &wire.Refusal{Code: wire.Invalid}
		for _, name := range []string{"vm:none", "service:s", "", "vm:../a"} {
			if _, err := c.Node(1).Addresses(t.Context(), name); !errors.Is(err, invalid) {
				t.Errorf("Addresses(%q) = %v", name, err)
			}
			if _, err := c.Node(1).Details(t.Context(), name); !errors.Is(err, invalid) {
				t.Errorf("Details(%q) = %v", name, err)
			}
		}
	})
}
