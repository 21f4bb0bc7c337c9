package qdisk

import (
	"bytes"
	"encoding/hex"
	"os"
	"testing"
	"time"

	"fangnetz/internal/testing/stored"
)

// testdata/block-0.5.hex is the start of a block that release 0.5.0 has written.
func TestBlockOfFormat3(t *testing.T) {
	text, err := os.ReadFile("testdata/block-0.5.hex")
	if err != nil {
		t.Fatal(err)
	}
	block := make([]byte, 512)
	if _, err := hex.Decode(block, bytes.Join(bytes.Fields(text), nil)); err != nil {
		t.Fatal(err)
	}
	want := Block{Node: 3, Writer: 3, State: Master, Time: 1798416000, Incarnation: 7, Score: 1, MaxScore: 2, Average: time.Millisecond, Last: 2 * time.Millisecond,
		Extension: Extension{Format: 3, Claim: true, Holding: true, Ring: Ring{Leader: 1, Seq: 12, Members: 5}, Beat: 99, Renewed: time.Hour, Interval: time.Second,
			Cluster: 1234, Epoch: 41, Missed: 40}}
	if got, err := decodeBlock(block, 3); err != nil || got != want {
		t.Errorf("decodeBlock = %+v, %v; want %+v", got, err, want)
	}
}

func TestFilesOfReleases(t *testing.T) {
	stored.EachWith(t, "witness-block", func(t *testing.T, dir string) {
		block, err := decodeBlock(stored.Read(t, dir, "witness-block"), 2)
		if err != nil {
			t.Fatal(err)
		}
		stored.Keeps(t, stored.Read(t, dir, "witness-block.json"), block)
	})
}
