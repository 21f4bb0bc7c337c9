package main

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// releasingCluster is a cmand that has the release request.
type releasingCluster struct {
	*setupCluster
	err error
}

func (r releasingCluster) Release(_ context.Context, service string) (wire.Released, error) {
	r.step("release " + service)
	return wire.Released{Node: "n2"}, r.err
}

func TestReleaseVMAsksCmand(t *testing.T) {
	const released = "Released vm:web. It keeps running on n2, without failover.\n"
	for _, tc := range []struct {
		err            error
		steps, message string
		status         int
	}{
		{nil, "release vm:web", released, 0},
		{&wire.Refusal{Code: wire.Invalid, Message: "cannot release vm:web: disk full"}, "release vm:web", "cannot release vm:web: disk full", 1},
	} {
		s, ccs := newSetupCluster(t)
		wiretest.Serve(t, releasingCluster{s, tc.err}, true)
		status, out := ccs("--releasevm web")
		if steps := strings.Join(s.steps, ","); steps != tc.steps || status != tc.status || !strings.Contains(out, tc.message) {
			t.Errorf("cmand answers %v: steps %q, exit status %d, %q; want %q, %d, %q", tc.err, steps, status, out, tc.steps, tc.status, tc.message)
		}
	}
}

func TestReleaseOfAMirroredVMNamesThePromotion(t *testing.T) {
	s, ccs := newSetupCluster(t)
	s.vm.Mirrors = []cluster.Mirror{{Resource: "web"}, {Resource: "web-data"}}
	wiretest.Serve(t, releasingCluster{s, nil}, true)
	if status, out := ccs("--releasevm web"); status != 0 || !strings.HasSuffix(out, ": drbdadm primary web web-data\n") {
		t.Errorf("exit status %d: %q", status, out)
	}
}
