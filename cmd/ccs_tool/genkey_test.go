package main

import (
	"context"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// keyMaker is a cmand that answers so.
type keyMaker struct {
	wire.Backend
	answer wire.GenkeyAnswer
	err    error
	asked  wire.Genkey
}

func (k *keyMaker) Genkey(_ context.Context, g wire.Genkey) (wire.GenkeyAnswer, error) {
	k.asked = g
	return k.answer, k.err
}

func TestGenkey(t *testing.T) {
	const file = "/etc/cluster/authkey"
	for _, c := range []struct {
		name  string
		args  []string
		cmand keyMaker
		force bool
		want  result
	}{
		{"all have it", nil, keyMaker{answer: wire.GenkeyAnswer{File: file, Nodes: []string{"a", "b"}, Active: true}}, false,
			result{stdout: "A new corosync key is active on a, b.\n"}},
		{"one is away", []string{"--force"}, keyMaker{answer: wire.GenkeyAnswer{File: file, Nodes: []string{"a", "b"}, Away: []string{"c"}, Active: true}}, true,
			result{stdout: "A new corosync key is active on a, b.\n",
				stderr: "c is offline and needs the key to join. When it is up, run: scp -p /etc/cluster/authkey c:/etc/cluster/authkey\n"}},
		{"postponed", []string{"--force"}, keyMaker{answer: wire.GenkeyAnswer{File: file, Nodes: []string{"a", "b"}, Away: []string{"c"}, Postponed: "b runs an older release"}}, true,
			result{stdout: "A new corosync key is stored on a, b.\nIt is not active yet: b runs an older release.\n" +
				"Run this command again later, or activate the key with ccs --stopall and ccs --startall,\nwhich stop and start all services.\n",
				stderr: "c is offline and needs the key to join. When it is up, run: scp -p /etc/cluster/authkey-new c:/etc/cluster/authkey-new\n"}},
		{"refused", nil, keyMaker{err: &wire.Refusal{Code: wire.Busy, Message: "b is no member"}}, false,
			result{stderr: "cmand refused the request: b is no member\n", exit: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			wiretest.Serve(t, &c.cmand, true)
			got := play(&command{compat: compatOf(cluster.Release318)}, append([]string{"genkey"}, c.args...)...)
			if got != c.want || c.cmand.asked.Force != c.force {
				t.Errorf("genkey = %+v, asked %+v; want %+v", got, c.cmand.asked, c.want)
			}
		})
	}
	wiretest.Serve(t, &keyMaker{}, false)
	if got := play(&command{compat: compatOf(cluster.Release318)}, "genkey"); got.exit != 1 || got.stderr != "cmand refused the request: Permission denied\n" {
		t.Errorf("by anyone: %+v", got)
	}
}
