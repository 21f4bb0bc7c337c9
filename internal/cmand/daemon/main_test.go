package daemon

import (
	"context"
	"net"
	"os"
	"testing"
)

// TestMain has the resolver read its configuration before any test: whoever does
// that in a bubble of synctest leaves it a channel that is of no use outside.
func TestMain(m *testing.M) {
	_, _ = net.DefaultResolver.LookupNetIP(context.Background(), "ip", "localhost") // whatever it says
	os.Exit(m.Run())
}
