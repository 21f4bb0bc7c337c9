package lvm

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"fangnetz/internal/sys/blockdev"
)

func TestSizes(t *testing.T) {
	random, out, want := rand.New(rand.NewPCG(1, 0)), "  WARNING: a notice\n\n", map[blockdev.ID]int64{}
	for range 50 {
		size, group, volume := random.Int64(), random.Uint32(), random.Uint32()
		out += fmt.Sprintf("  %d:a-%x:b-%x\n", size, group, volume)
		want[blockdev.VolumeID(fmt.Sprintf("a%xb%x", group, volume))] = size
	}
	got, err := Shell(func(context.Context, string) (string, error) { return out, nil }).Sizes(t.Context())
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("Sizes() = %v, %v; want %v", got, err, want)
	}
	for id, want := range map[blockdev.ID]bool{"LVM-ab": true, "LVM-ab decrypted": false, "3600a": false, "": false} {
		if IsVolume(id) != want {
			t.Errorf("IsVolume(%q) = %v", id, !want)
		}
	}
}
