package qdisk

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The bytes were packed independently from the layout of RHCS, with zlib's checksums.
func TestRHCSLayout(t *testing.T) {
	header, _ := hex.DecodeString("1ebbde0022ca8f579280287d10010000000000000000000084840a6b00000000eb7a62c2389fabc4000000006b0a8484766d006a756e6b000000000000000000" +
		"00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000" +
		"0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000006d79716469736b006a756e6b00000000" +
		"00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000" +
		"000000000000000000000000000000000000000000000000000000000000000000000000000000000000020000000000")
	if h, err := decodeHeader(header); err != nil || h != (Header{"myqdisk", "vm", 1795851396, 512}) {
		t.Errorf("header %+v, %v", h, err)
	}
	const want = "1ebbde0056d3e39f60b15a5350000000000000000000000084840a6b0000000047bacef800000001000000006b0a848400000002000000000600000000000000" +
		"0000000000000000000000010007a1200000000000000000000000000000000000000000000000000000000000000000"
	block, b := make([]byte, 4096), Block{Node: 2, Writer: 1, State: Master, Time: 1795851396, Last: 1500 * time.Millisecond}
	if b.encode(block); hex.EncodeToString(block[:112]) != want {
		t.Errorf("block %x; want %s", block[:112], want)
	}
	copy(block[112:], strings.Repeat("garbage", 50))
	if got, err := decodeBlock(block, 2); err != nil || got != b {
		t.Errorf("block %+v, %v", got, err)
	}
}

func TestDamageIsNeverMisread(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		b := Block{Node: 3, State: Running, MaxScore: 1, Incarnation: rng.Uint64(),
			Extension: Extension{Format: extensionFormat, Claim: true, Ring: Ring{1, rng.Uint64(), 5}, Epoch: rng.Uint64(), Missed: rng.Uint64(), Serial: rng.Int64()}}
		block := make([]byte, 512)
		b.encode(block)
		if got, err := decodeBlock(block, 3); err != nil || got != b {
			t.Fatalf("wrote %+v, read %+v, %v", b, got, err)
		}
		block[rng.IntN(256)] ^= byte(1 + rng.IntN(255))
		if got, err := decodeBlock(block, 3); err == nil && got != b {
			t.Fatalf("wrote %+v, read %+v", b, got)
		}
	}
}

// attach links a new loop device on file into root/dev, and gives it a sysfs entry.
func attach(t *testing.T, root, file, name, sysfs string, sector int) *Device {
	out, err := exec.Command("losetup", "--show", "-f", "-b", fmt.Sprint(sector), file).Output()
	must(t, err)
	loop, path := strings.TrimSpace(string(out)), filepath.Join(root, "dev", name)
	t.Cleanup(func() { must(t, exec.Command("losetup", "-d", loop).Run()) })
	var st unix.Stat_t
	must(t, unix.Stat(loop, &st))
	must(t, os.MkdirAll(fmt.Sprintf("%s/sys/dev/block/%d:%d/%s", root, unix.Major(st.Rdev), unix.Minor(st.Rdev), sysfs), 0o755))
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.Symlink(loop, path))
	d, err := Open(path, os.O_RDWR)
	must(t, err)
	t.Cleanup(func() { d.Close() })
	return d
}

func TestFindOnBlockDevices(t *testing.T) {
	prereq.System(t)
	for _, sector := range []int{512, 4096} {
		t.Run(fmt.Sprint(sector), func(t *testing.T) {
			root, label := t.TempDir(), fmt.Sprint("test-", rand.Uint64())
			must(t, os.WriteFile(root+"/lun", make([]byte, 1<<17), 0o600))
			must(t, os.WriteFile(root+"/other", make([]byte, 1<<17), 0o600))
			path := attach(t, root, root+"/lun", "a", "holders/dm-0", sector)
			multipath := attach(t, root, root+"/lun", "mapper/q", "slaves/a", sector)
			other := attach(t, root, root+"/other", "b", "", sector)
			s := &Scanner{Root: root, timeout: time.Minute}
			if found, err := s.Find(label); err == nil {
				t.Fatalf("found %s on empty disks", found)
			}
			must(t, path.Format(Header{Label: label, Created: 1}, func(cluster.NodeID) {}))
			if found, err := s.Find(label); found != multipath.Path {
				t.Errorf("Find = %q, %v; want the multipath device", found, err)
			}
			b := Block{Node: Slots, State: Running}
			must(t, path.WriteBlock(b))
			if c, err := multipath.Read(); err != nil || c.Blocks[Slots] != b || c.Header.SectorSize != sector {
				t.Errorf("read %+v, %+v, %v", c.Header, c.Blocks[Slots], err)
			}
			must(t, other.Format(Header{Label: label, Created: 2}, func(cluster.NodeID) {}))
			if _, err := s.Find(label); err == nil || !strings.Contains(err.Error(), "different disks") {
				t.Errorf("a duplicate label: %v", err)
			}
		})
	}
}

// testdata/block-0.3.hex is the start of a block that release 0.3.0 has written.
func TestBlockOfFormat1(t *testing.T) {
	text, err := os.ReadFile("testdata/block-0.3.hex")
	if err != nil {
		t.Fatal(err)
	}
	block := make([]byte, 512)
	if _, err := hex.Decode(block, bytes.Join(bytes.Fields(text), nil)); err != nil {
		t.Fatal(err)
	}
	got, err := decodeBlock(block, 3)
	if err != nil || got.Format != 1 || !got.Claim || got.Epoch != 41 || got.epochStamp().Needed() != 41 {
		t.Errorf("read %+v, %v; want format 1, a claim, and epoch 41 as the one that a node needs", got, err)
	}
}
