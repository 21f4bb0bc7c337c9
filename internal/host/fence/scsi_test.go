package fence_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// scsiCluster lists the nodes in the given order. Its default keys begin with 2c17.
func scsiCluster(ids ...cluster.NodeID) *conf.Config {
	cfg := &conf.Config{Name: "alpha", FenceDevices: []conf.FenceDevice{{Name: "disk", Agent: "fence_scsi"}}}
	for _, id := range ids {
		cfg.Nodes = append(cfg.Nodes, conf.Node{Name: fmt.Sprintf("n%d", id), ID: id})
		setSCSI(cfg, id)
	}
	return cfg
}

func setSCSI(cfg *conf.Config, id cluster.NodeID, words ...string) *conf.Config {
	n := cfg.NodeByID(id)
	n.Fence = []conf.FenceMethod{method("m", device("disk", words...))}
	n.Unfence = []conf.Device{device("disk", append(words, "action=on")...)}
	return cfg
}

// scsiFencer runs on node 2, which the previous release registered with key, if not empty.
// Its fake agent fails with the key that it was given.
func scsiFencer(t *testing.T, key string) *fence.Fencer {
	dir := t.TempDir()
	files := map[string]string{"fence_scsi": "#!/bin/sh\necho \"[$(grep ^key=)]\" >&2; exit 1\n"}
	if key != "" {
		files[fence.UnfencedFile], files["key"] = "boot", key+"\n"
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return &fence.Fencer{Path: dir + ":/usr/bin:/bin", StateDir: dir, KeyFile: dir + "/key", Local: 2}
}

func TestSCSIKeys(t *testing.T) {
	c := scsiCluster
	for _, tc := range []struct {
		name, registered string
		active, next     *conf.Config
		refused          bool
		want             string // when node 4 is fenced afterwards
	}{
		{"new cluster, reordered", "", c(2, 4), c(4, 9, 2), false, "[key=2c170003]"},
		{"upgraded, node removed", "2c170001", c(1, 2, 3, 4), c(2, 3, 4), false, "[key=2c170003]"},
		{"upgraded with a gap", "2c170001", c(1, 2, 4), c(1, 2, 4), false, "[key=2c170002]"},
		{"gap filled", "2c170001", c(1, 2, 4), c(1, 2, 3, 4), true, "[key=2c170002]"},
		{"gap, node appended", "2c170001", c(1, 2, 4), c(1, 2, 4, 5), true, "[key=2c170002]"},
		{"gap, key pinned", "2c170001", c(1, 2, 4), setSCSI(c(1, 2, 4), 4, "key=2c170002"), false, "[key=***]"}, // explicit keys are redacted
		{"node removed before the upgrade", "2c170001", c(2, 3, 4), c(2, 3, 4), false, "key 2c170001 instead of 2c170000"},
		{"hashed keys", "", c(2, 4), setSCSI(c(2, 4), 4, "key_value=hash"), false, "[]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f, cfg := scsiFencer(t, tc.registered), tc.active
			if err := f.UpgradeKeys(cfg); err != nil {
				t.Fatal(err)
			}
			if against := f.KeyObjections(cfg, tc.next); (len(against) > 0) != tc.refused {
				t.Fatalf("objections: %q; want refused = %v", against, tc.refused)
			}
			if !tc.refused {
				cfg = tc.next
			}
			if err := f.UpgradeKeys(cfg); err != nil || f.Renumbered(cfg) {
				t.Fatalf("error %v, renumbered %v", err, f.Renumbered(cfg))
			}
			if _, err := f.Method(t.Context(), cfg, 4, 0, 0); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v; want %s", err, tc.want)
			}
		})
	}
}

func TestSCSIRenumberedNode(t *testing.T) {
	f, cfg := scsiFencer(t, "2c170006"), scsiCluster(1, 2)
	if err := f.UpgradeKeys(cfg); err != nil || !f.Renumbered(cfg) {
		t.Errorf("node 2 counts as registered with the key of node 7 (%v)", err)
	}
}

func TestSCSIKeyFindings(t *testing.T) {
	half := scsiCluster(1, 2)
	half.Nodes[0].Unfence[0].Attrs = attrs("action=on", "key=7")
	for want, cfg := range map[string]*conf.Config{
		"the same SCSI key":   setSCSI(scsiCluster(1, 2), 2, "key=0x2C170000"),
		"different SCSI keys": half,
	} {
		found := fence.Findings(cfg, func(string) (*fence.Metadata, error) { return nil, nil })
		if len(found) != 1 || !strings.Contains(found[0].Message, want) {
			t.Errorf("findings: %v; want %q", found, want)
		}
	}
	if found := fence.Findings(scsiCluster(1, 2, 4), func(string) (*fence.Metadata, error) { return nil, nil }); len(found) > 0 {
		t.Errorf("findings with a gap in the node IDs: %v; want none", found)
	}
}
