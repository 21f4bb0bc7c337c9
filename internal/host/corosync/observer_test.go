package corosync

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// observerMain prints the number of rings since the first, the online nodes and the quorum after each echo.
func observerMain() error {
	var first, last cluster.RingID
	var online cluster.NodeIDs
	o, err := Observe(func(ring cluster.RingID, nodes cluster.NodeIDs) {
		if last, online = ring, nodes; first.Seq == 0 {
			first = ring
		}
	})
	for err == nil {
		var quorate bool
		if quorate, err = o.Echo(context.Background(), settings(3).Nodes); err == nil {
			fmt.Println((last.Seq-first.Seq)/4, len(online), quorate)
		}
	}
	return err
}

// An Observer follows the membership without appearing in it. Each lost node is one step of the ring ID.
func TestObserver(t *testing.T) {
	prereq.Long(t)
	net, s := newNetwork(t, 3), settings(3)
	s.Token = 3 * time.Second
	var clients []*client
	for _, h := range net.hosts {
		clients = append(clients, h.start(s))
	}
	clients[1].view(1, 2, 3)
	clients[0].kill()
	clients[1].view(2, 3)

	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := net.hosts[0].command("timeout", "60", self)
	cmd.Env, cmd.Stderr = append(os.Environ(), "MEMBER_TEST=observer"), os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go cmd.Wait() // the process ends with its host
	lines := bufio.NewScanner(out)
	await := func(want string) {
		t.Helper()
		last := ""
		for last != want {
			if !lines.Scan() {
				t.Fatalf("the observer last said %q; want %q", last, want)
			}
			last = lines.Text()
		}
	}
	await("0 3 true")
	net.cut(3)
	await("1 2 true")
	if v := clients[1].view(2); !v.Online.Has(1) {
		t.Errorf("node2 has the view %+v; want node1 online, but no member", v)
	}
	net.cut(1)
	await("2 1 false")
}
