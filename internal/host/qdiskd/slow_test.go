package qdiskd

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const slowLease = 34 * time.Second

// startSlowHost returns cmand's side of a loop whose heartbeats take `latency` from now on.
func startSlowHost(t *testing.T, latency time.Duration) (*host, *Supervisor) {
	q := conf.QuorumDisk{Lease: slowLease}
	h := startHost(t, q)
	h.with(func() {
		h.fault = func() error {
			select {
			case <-time.After(latency):
			case <-t.Context().Done():
			}
			return nil
		}
	})
	s := &Supervisor{dial: func(context.Context) (net.Conn, error) {
		client, server := net.Pipe()
		go answer(server, h.requests)
		return client, nil
	}}
	s.conf.Store(&conf.Config{QuorumDisk: &q})
	return h, s
}

func TestEpochWaitsForASlowDisk(t *testing.T) {
	for _, latency := range []time.Duration{3 * time.Second, 10 * time.Second} {
		for _, phase := range []time.Duration{time.Second, latency / 2, latency} { // of the heartbeat in flight
			t.Run(fmt.Sprint(latency, phase), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h, s := startSlowHost(t, latency)
					time.Sleep(3*latency + phase)
					s.RaiseSerial(7)
					began := time.Now()
					stamp, err := s.Epoch(t.Context())
					if took := time.Since(began); err != nil || stamp.Serial != 7 || took > 2*latency {
						t.Errorf("Epoch() = %+v, %v after %v; want serial 7 within two heartbeats", stamp, err, took)
					}
					h.with(func() {
						if written := h.disk.Blocks[1].Serial; written != 7 {
							t.Errorf("the disk has serial %d; want 7", written)
						}
					})
				})
			})
		}
	}
}

func TestRequestsBesideAHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, s := startSlowHost(t, time.Hour)
		wantError := func(what string, least, most time.Duration, call func() error) {
			t.Helper()
			began := time.Now()
			err := call()
			if took := time.Since(began); err == nil || took < least || took > most {
				t.Errorf("%s returns %v after %v; want an error after %v to %v", what, err, took, least, most)
			}
		}
		read := func() error {
			_, err := s.Epoch(t.Context())
			return err
		}
		time.Sleep(6 * time.Second)
		wantError("StoreEpoch", 0, 0, func() error { return s.StoreEpoch(t.Context(), cluster.EpochStamp{Epoch: 5}) })
		wantError("Epoch within the lease", slowLease, slowLease+requestTimeout, read)
		wantError("Epoch after the lease", 0, 0, read)

		h.with(func() { h.fault = nil })
		time.Sleep(2 * time.Hour)
		if stamp, err := s.Epoch(t.Context()); err != nil || stamp.Epoch != 5 {
			t.Errorf("Epoch() = %+v, %v after the repair; want epoch 5", stamp, err)
		}
	})
}
