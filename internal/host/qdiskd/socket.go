package qdiskd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
)

// requestTimeout is the timeout for a request, on both ends of the socket.
const requestTimeout = 5 * time.Second

// request is a message from cmand. A connection carries one request and one reply, as JSON.
type request struct {
	Sync               bool // if set, qdiskd replies only after a heartbeat that started after the request arrived
	cluster.EpochStamp      // stamp to store on the disk
	// Outdated is set while cmand waits for a node with newer cluster state.
	Outdated bool `json:",omitempty"`
	// QuorateIn is the sequence number of the ring in which cmand has quorum, or 0.
	QuorateIn uint64 `json:",omitempty"`
	// Rank is nil while cmand does not know it, as after a restart.
	Rank *cluster.SplitRank `json:",omitempty"`
	// SoleIn is for qdisk.Election.SetSoleIn. It is valid together with Rank.
	SoleIn uint64 `json:",omitempty"`
	// Off is a claim from an earlier reply whose node is powered off.
	Off qdisk.SilentClaim `json:",omitzero"`

	reply chan reply
}

type reply struct {
	Status cluster.QuorumDevice
	cluster.EpochStamp
	Error string
	// Ended, Awaited and Pulse are the results of the methods of qdisk.Election.
	Ended   qdisk.Set         `json:",omitempty"`
	Awaited qdisk.SilentClaim `json:",omitzero"`
	Pulse   cluster.Pulse     `json:",omitzero"`
}

// listen creates the socket, accessible only to root. The caller must hold the daemon's lock.
func listen(path string) (net.Listener, error) {
	_ = os.Remove(path) // a killed process may have left its socket behind
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	return l, os.Chmod(path, 0o600)
}

// accept serves connections, forwarding their requests, until l is closed.
func accept(l net.Listener, requests chan<- request) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go answer(conn, requests)
	}
}

func answer(conn net.Conn, requests chan<- request) {
	defer conn.Close()
	timeout := time.After(requestTimeout)
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	r := request{reply: make(chan reply, 1)}
	if json.NewDecoder(io.LimitReader(conn, 1<<10)).Decode(&r) != nil {
		return
	}
	select {
	case requests <- r:
	case <-timeout:
		return
	}
	select {
	case a := <-r.reply:
		_ = json.NewEncoder(conn).Encode(a) // the client may have timed out
	case <-timeout:
	}
}

func ask(ctx context.Context, socket string, r request) (a reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return a, errNotRunning
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	if json.NewEncoder(conn).Encode(r) != nil || json.NewDecoder(conn).Decode(&a) != nil {
		return a, errors.New("qdiskd does not respond")
	}
	if a.Error != "" {
		return a, fmt.Errorf("quorum disk: %s", a.Error)
	}
	return a, nil
}

var errNotRunning = errors.New("qdiskd is not running")
