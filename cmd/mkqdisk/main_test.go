package main

import (
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/testing/wiretest"
)

func oneDisk() []qdisk.Found {
	c := qdisk.Contents{Header: qdisk.Header{Label: "myqdisk", Host: "vm", SectorSize: 512, Created: time.Date(2026, 11, 28, 7, 36, 36, 0, time.Local).Unix()}}
	c.Blocks[2] = qdisk.Block{Node: 2, Writer: 2, State: qdisk.Master}
	return []qdisk.Found{{Paths: []string{"/dev/loop0"}, SectorSize: 512, Contents: c}}
}

func mkqdisk(stdin, args string) (stdout, stderr string, status int) {
	var out, errs strings.Builder
	status = command{strings.NewReader(stdin), &out, &errs, oneDisk}.run(strings.Fields("mkqdisk " + args))
	return out.String(), errs.String(), status
}

func TestHelpCoversEveryOption(t *testing.T) {
	run := func(args []string, stdout, stderr io.Writer) int {
		return command{nil, stdout, stderr, oneDisk}.run(args)
	}
	wiretest.Help(t, run, "mkqdisk", "Ldf:c:l:h")
}

func TestOutput(t *testing.T) {
	const listing = `/dev/loop0:
	Magic:                eb7a62c2
	Label:                myqdisk
	Created:              Sat Nov 28 07:36:36 2026
	Host:                 vm
	Kernel Sector Size:   512
	Recorded Sector Size: 512

`
	for _, c := range []struct {
		args, stdout, stderr string
		status               int
	}{
		{"-L", listing, "", 0},
		{"-f myqdisk -d", listing, "Status block for node 2\n\tLast updated by node 2\n", 0},
		{"-f other", "", "", 255},
		{"", usage + "\n", "", 1},
		{"-h", usage + " [-d]\n", "", 0},
		{"-l q", "Both a device and a label are required\n", "", 1},
		{"-c D -l q", "Writing new quorum disk label 'q' to D.\nWARNING: About to destroy all data on D; proceed [N/y] ? Good thinking.\n", "", 0},
		{"-c D -l " + strings.Repeat("q", 120), "", "at most 119 bytes", 255},
	} {
		if stdout, stderr, status := mkqdisk("n\n", c.args); stdout != "mkqdisk v3.1.8\n\n"+c.stdout || !strings.Contains(stderr, c.stderr) || status != c.status {
			t.Errorf("mkqdisk %s: %q, %q, exit status %d", c.args, stdout, stderr, status)
		}
	}
}

func TestCreate(t *testing.T) {
	prereq.System(t)
	file := t.TempDir() + "/disk"
	out, err := exec.Command("sh", "-c", `truncate -s 1M "$0" && losetup --show -f "$0"`, file).Output()
	if err != nil {
		t.Fatal(err)
	}
	loop := strings.TrimSpace(string(out))
	defer exec.Command("losetup", "-d", loop).Run()
	create := func(wantStatus int, want string) {
		t.Helper()
		if stdout, stderr, status := mkqdisk("y\n", "-c "+loop+" -l "+rand.Text()); status != wantStatus || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q, %q, exit status %d; want %q", stdout, stderr, status, want)
		}
	}
	create(0, "[N/y] ? Initializing status block for node 1...\n")
	create(0, "? Warning: Initializing previously initialized partition\n")

	held, err := os.OpenFile(loop, os.O_EXCL, 0) // the same claim that a mount has
	if err != nil {
		t.Fatal(err)
	}
	create(255, "is mounted")
	held.Close()

	remote, err := qdisk.Open(loop, os.O_RDWR)
	if err != nil {
		t.Fatal(err)
	}
	b := qdisk.Block{Node: 3, State: qdisk.Running, MaxScore: 1, Extension: qdisk.Extension{Format: 1, Interval: time.Minute}}
	if err := remote.WriteBlock(b); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		defer remote.Close()
		for ; t.Context().Err() == nil && remote.WriteBlock(b) == nil; b.Beat++ {
			time.Sleep(50 * time.Millisecond)
		}
	})
	create(255, "node 3 writes heartbeats")
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, func(args []string, stdout, stderr io.Writer) int {
		return command{strings.NewReader("n"), stdout, stderr, oneDisk}.run(args)
	}, []string{"mkqdisk -L"}, "mkqdisk -c D -l q")
}
