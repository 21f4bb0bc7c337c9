package daemon

import (
	"context"
	"encoding/json"
	"os"

	"fangnetz/internal/model/cluster"
)

// identityFile is the path of the identities that this node has read last. A node that starts alone then still knows
// that its peer's fence device would switch the wrong machine.
type identityFile string

const identityFormat = 1

type storedIdentities struct {
	Format int
	Host   cluster.Identity
	BMCs   map[string]cluster.Identity
}

// load returns nothing for a missing or damaged file, which the next audit replaces.
func (f identityFile) load() (host cluster.Identity, bmcs map[string]cluster.Identity) {
	var s storedIdentities
	if text, _ := os.ReadFile(string(f)); json.Unmarshal(text, &s) != nil || s.Format != identityFormat {
		return host, nil
	}
	return s.Host, s.BMCs
}

func (f identityFile) save(ctx context.Context, host cluster.Identity, bmcs map[string]cluster.Identity) error {
	return saveInTime(ctx, string(f), storedIdentities{identityFormat, host, bmcs})
}
