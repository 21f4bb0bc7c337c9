package qemuproc

import (
	"os"
	"os/exec"
	"testing"
)

func TestCompare(t *testing.T) {
	for change, want := range map[string]Verdict{
		"true":                                Open,
		"mv disk old; ln -s old disk":         Open,
		"ln disk twin; rm disk; mv twin disk": Open,
		"cp disk new; mv new disk":            Other,
		"mv disk old; cp old disk":            Other,
		"cp disk new; ln -sf new disk":        Other,
		"rm disk":                             NoPath,
		"rm disk; mkdir disk":                 Unknown,
	} {
		cmd := exec.Command("sh", "-ec", change)
		cmd.Dir = t.TempDir()
		f, err := os.Create(cmd.Dir + "/disk")
		if err == nil {
			err = cmd.Run()
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := OpenFiles(os.Getpid()).Compare(f.Name()); got != want {
			t.Errorf("after %q, Compare = %v; want %v", change, got, want)
		}
		if got := OpenFiles(0).Compare(f.Name()); got != Unknown {
			t.Errorf("without a process, Compare = %v", got)
		}
		f.Close()
	}
}

func TestSameIgnoresNames(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/disk")
	if err != nil {
		t.Fatal(err)
	}
	before := OpenFiles(os.Getpid())
	if err := os.Remove(f.Name()); err != nil || !OpenFiles(os.Getpid()).Same(before) {
		t.Errorf("the files differ after a deletion: %v", err)
	}
	if f.Close(); OpenFiles(os.Getpid()).Same(before) {
		t.Error("the files are the same after one was closed")
	}
}
