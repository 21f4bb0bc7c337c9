package drbd

import (
	"fmt"
	"strings"
	"testing"
)

const (
	version8 = `exists resource name:r0 role:Primary suspended:no
exists connection name:r0 peer-node-id:0 conn-name:peer connection:Connected role:Primary
exists device name:r0 volume:0 minor:0 disk:UpToDate
exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Established peer-disk:UpToDate resync-suspended:no
exists -
`
	// version9 has a third node that is down, and a second volume that node2 is still receiving.
	version9 = `exists resource name:r0 role:Primary suspended:no force-io-failures:no may_promote:no promotion_score:10102
exists connection name:r0 peer-node-id:1 conn-name:node2.example.com connection:Connected role:Primary
exists connection name:r0 peer-node-id:2 conn-name:node3.example.com connection:Connecting role:Unknown
exists device name:r0 volume:0 minor:1000 backing_dev:/dev/sdb disk:UpToDate client:no quorum:yes
exists peer-device name:r0 peer-node-id:1 conn-name:node2.example.com volume:0 replication:Established peer-disk:UpToDate peer-client:no resync-suspended:no
exists peer-device name:r0 peer-node-id:2 conn-name:node3.example.com volume:0 replication:Off peer-disk:DUnknown peer-client:no resync-suspended:no
exists device name:r0 volume:1 minor:1001 backing_dev:/dev/sdc disk:UpToDate client:no quorum:yes
exists peer-device name:r0 peer-node-id:1 conn-name:node2.example.com volume:1 replication:SyncSource peer-disk:Inconsistent peer-client:no done:12.50 resync-suspended:no
exists path name:r0 peer-node-id:1 conn-name:node2.example.com local:ipv4:192.0.2.1:7788 peer:ipv4:192.0.2.2:7788 established:yes
exists -
`
)

func TestStates(t *testing.T) {
	edit := func(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	alone := edit(version8, " conn-name:peer", "", "Connected role:Primary", "StandAlone role:Unknown", "Established peer-disk:UpToDate", "Off peer-disk:DUnknown")
	for name, c := range map[string]struct {
		text          string
		device        int
		node          string
		want, refusal string // want: current, isolated, suspended
	}{
		"connected":       {version8, 0, "node2", "true false false", "<nil>"},
		"secondary peer":  {edit(version8, "Connected role:Primary", "Connected role:Secondary"), 0, "node2", "true false false", "is Secondary"},
		"disconnected":    {alone, 0, "node2", "true true false", "is disconnected"},
		"peer fenced":     {edit(alone, "DUnknown", "Outdated"), 0, "node2", "true false false", "is disconnected"},
		"behind":          {edit(version8, " disk:UpToDate", " disk:Inconsistent"), 0, "node2", "false false false", "<nil>"},
		"9":               {version9, 0, "node2", "true false false", "<nil>"},
		"9, absent peer":  {version9, 0, "node3", "true false false", "is disconnected"},
		"9, unknown name": {version9, 0, "other", "true false false", "is disconnected"},
		"9, resync":       {version9, 1, "node2", "true true false", "disk is Inconsistent"},
		"9, handshake":    {edit(version9, "Established", "Off"), 0, "node2", "true false false", "(replication Off)"},
		"9, reconnected":  {edit(version9, "Established", "WFBitMapS"), 0, "node2", "true false false", "(replication WFBitMapS)"},
		"congested":       {edit(version8, "Established", "Ahead"), 0, "node2", "true false false", "(replication Ahead)"},
		"verifying":       {edit(version8, "Established", "VerifyS"), 0, "node2", "true false false", "<nil>"},
		"9, client":       {edit(version9, " disk:UpToDate client:no", " disk:Diskless client:yes"), 0, "node2", "true false false", "<nil>"},
		"9, suspended":    {edit(version9, " suspended:no", " suspended:fencing"), 0, "node2", "true false true", "<nil>"},
	} {
		all, err := Parse(c.text)
		if err != nil {
			t.Fatal(err)
		}
		d := all[c.device]
		if got, refusal := fmt.Sprint(d.Current(), d.Isolated(), d.Suspended), fmt.Sprint(d.CheckMigration(c.node)); got != c.want || !strings.Contains(refusal, c.refusal) {
			t.Errorf("%s: %s, %s; want %s, %s", name, got, refusal, c.want, c.refusal)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(version8)
	f.Add(version9)
	f.Add(version9[:300])
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Parse(text)
		if err == nil && !strings.Contains(text, "-") {
			t.Error("output without its last line was accepted")
		}
		for _, d := range all {
			if d.CheckMigration("node2") == nil && !strings.Contains(text, "Connected") {
				t.Errorf("%+v may migrate without a connection", d)
			}
		}
	})
}
