package resource

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
)

func TestParseToolOutput(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	damage := func(s string) string {
		i := r.IntN(len(s))
		return s[:i] + "?" + s[i+1:]
	}
	for range 500 {
		major, minor := r.IntN(1<<12), r.IntN(1<<20)
		want := fmt.Sprintf("%d:%d", major, minor)
		device, mounts := fmt.Sprintf("61b0 %x:%x", major, minor), "7   0:1\n 31 "+want
		address := fmt.Sprintf("192.0.2.%d/%d", r.IntN(256), r.IntN(33))
		if got, err := parseDevice(device); err != nil || got != want {
			t.Fatalf("parseDevice(%q) = %q, %v", device, got, err)
		}
		if got, err := parseMounts(mounts); err != nil || got[1] != "31 "+want {
			t.Fatalf("parseMounts(%q) = %q, %v", mounts, got, err)
		}
		if got, err := parseAddresses("2: eth0 inet 10.0.0.1 peer 10.0.0.2/32\n2: eth0 inet " + address); err != nil || got[1].String() != address {
			t.Fatalf("parseAddresses of %q = %v, %v", address, got, err)
		}
		_, err := parseDevice(damage(device))
		wants(t, device, err, "cannot parse")
		_, err = parseMounts(damage(mounts))
		wants(t, mounts, err, "cannot parse")
		_, err = parseAddresses("2: eth0 inet " + damage(address))
		wants(t, address, err, "cannot parse")
	}
}

// The tools are replaced in a private mount namespace.
func TestStopWithUnexpectedToolOutput(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", "") {
		return
	}
	const tools = "/usr/local/sbin"
	if shell(t, `mount -t tmpfs none "$1"`, tools); t.Failed() {
		return
	}
	point := t.TempDir() + "/data"
	attrs := []string{"device", os.Getenv("DISK"), "mountpoint", point, "fstype", "ext4"}
	wants(t, "start", act(t, "start", 0, "fs", attrs...), "")
	for _, tool := range []string{"stat", "findmnt"} {
		for _, output := range []string{"", "block special file ?r:?r"} {
			writeScript(t, tools+"/"+tool, "#!/bin/sh\necho '"+output+"'\n")
			wants(t, "stop", act(t, "stop", 0, "fs", attrs...), "cannot parse the output of "+tool)
		}
		shell(t, `rm "$1"`, tools+"/"+tool)
	}
	writeScript(t, tools+"/stat", "#!/bin/bash\n"+`exec /usr/bin/stat "${@//\%[HL]/?}"`)
	wants(t, "stop with the stat of coreutils 8", act(t, "stop", 0, "fs", attrs...), "")
	shell(t, `! mountpoint -q "$1"`, point)
}
