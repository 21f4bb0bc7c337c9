package lab

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// stubDisk fakes the persistent reservations of a shared disk. It stores no data. fence_scsi
// reaches it through a script that replaces sg_persist(8) and sg_turs(8). The stub identifies
// a host by its address, and responds as SPC-3 and sg_persist 1.46 do for type 5 (write
// exclusive, registrants only). It can fail a host's requests, to simulate a broken path to
// the disk.
type stubDisk struct {
	l net.Listener

	mu      sync.Mutex
	keys    map[string]string // registered keys, by host
	holder  string            // host that holds the reservation, or empty
	refused map[string]bool   // hosts whose requests all fail
	log     []string          // "host1: -n -o -I -S 1234 -d /root/disk", in order
}

const (
	stubDevice  = "/root/disk" // nothing reads or writes it
	stubPersist = "/root/sg_persist"
	stubTurs    = "/root/sg_turs"
)

// stubScript is the stub's client. It sends one line with the arguments, and receives a line
// with the exit status, followed by the output.
const stubScript = `#!/bin/bash
# A fake of ${0##*/}: it asks the test's stub of a disk.
exec 3<>/dev/tcp/%s && echo "${0##*/} $*" >&3 && read -r status <&3 && cat <&3 && exit "$status"
echo "no answer from the disk" >&2
exit 15
`

// newStubDisk starts the stub at the storage address, and installs its script and device on
// hosts.
func newStubDisk(t *testing.T, hosts []*Host) *stubDisk {
	t.Helper()
	l, err := net.Listen("tcp", storageAddress+":0")
	if err != nil {
		t.Fatal(err)
	}
	d := &stubDisk{l: l, keys: map[string]string{}, refused: map[string]bool{}}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // closed
			}
			wg.Go(func() { d.serve(conn, hosts) })
		}
	})
	t.Cleanup(func() { l.Close(); wg.Wait() })
	script := fmt.Sprintf(stubScript, strings.Replace(l.Addr().String(), ":", "/", 1))
	for _, h := range hosts {
		run(t, h, "mknod", stubDevice, "b", "7", "200") // fence_scsi requires a block device
		for _, path := range []string{stubPersist, stubTurs} {
			if err := h.WriteFile(path, script, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	return d
}

func (d *stubDisk) serve(conn net.Conn, hosts []*Host) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	i := slices.IndexFunc(hosts, func(h *Host) bool { return h.Address(Public) == address })
	if i < 0 {
		return
	}
	status, text := d.answer(hosts[i].Name, strings.Fields(line))
	fmt.Fprintf(conn, "%d\n%s", status, text)
}

// Exit statuses of sg_persist.
const (
	sgSyntax   = 1
	sgConflict = 24 // reservation conflict
	sgOther    = 99
)

// answer executes a host's request, and returns the exit status and the output.
func (d *stubDisk) answer(host string, words []string) (int, string) {
	program, args := words[0], words[1:]
	value := func(option string) string { // returns "" if the option is absent
		if i := slices.Index(args, option); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.refused[host]:
		return sgOther, ""
	case program == "sg_turs":
		return 0, ""
	}
	if slices.Contains(args, "-o") {
		d.log = append(d.log, host+": "+strings.Join(args, " "))
	}
	switch {
	case slices.Contains(args, "-k") && len(d.keys) == 0:
		return 0, "  PR generation=0x1, there are NO registered reservation keys\n"
	case slices.Contains(args, "-k"):
		text := fmt.Sprintf("  PR generation=0x1, %d registered reservation keys follow:\n", len(d.keys))
		for _, key := range d.keys {
			text += "    0x" + key + "\n"
		}
		return 0, text
	case slices.Contains(args, "-r") && d.holder == "":
		return 0, "  PR generation=0x1, there is NO reservation held\n"
	case slices.Contains(args, "-r"):
		return 0, "  PR generation=0x1, Reservation follows:\n    Key=0x" + d.keys[d.holder] + "\n    scope: LU_SCOPE,  type: Write Exclusive, registrants only\n"
	case slices.Contains(args, "-I"):
		d.keys[host] = value("-S")
		return 0, ""
	case d.keys[host] == "" || d.keys[host] != value("-K"): // all later actions require the registered key
		return sgConflict, ""
	case slices.Contains(args, "-R") && d.holder != "" && d.holder != host:
		return sgConflict, ""
	case slices.Contains(args, "-R"):
		d.holder = host
		return 0, ""
	case slices.Contains(args, "-A"):
		for other, key := range d.keys {
			if key == value("-S") && other != host {
				delete(d.keys, other)
			}
		}
		if d.keys[d.holder] == "" {
			d.holder = host
		}
		return 0, ""
	}
	return sgSyntax, ""
}

// registered returns the hosts that may write, sorted.
func (d *stubDisk) registered() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var hosts []string
	for h := range d.keys {
		hosts = append(hosts, h)
	}
	slices.Sort(hosts)
	return strings.Join(hosts, " ")
}

// key returns the host's registered key.
func (d *stubDisk) key(h *Host) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.keys[h.Name]
}

// refuse sets whether all requests of the host fail.
func (d *stubDisk) refuse(h *Host, refused bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refused[h.Name] = refused
}

// asked returns the logged service actions from index after, and the length of the log.
func (d *stubDisk) asked(after int) ([]string, int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.log[after:]), len(d.log)
}
