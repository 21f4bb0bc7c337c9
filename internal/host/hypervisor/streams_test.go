package hypervisor

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
)

func TestStreamCount(t *testing.T) {
	for _, tt := range []struct {
		options      string
		logins, want int // that sshd accepts; -1: an error
	}{
		{"", 9, 0},
		{"--compressed", 9, 0},
		{"--parallel", 9, 4},
		{"--parallel", 2, -1},
		{"--parallel-connections=8", 9, 8},
		{"--parallel --parallel-connections 1", 9, 0},
		{"--parallel-connections 17", 99, -1},
	} {
		var logins atomic.Int32
		tun := &tunnel{}
		flags, params, err := migration(&conf.VM{MigrateOptions: tt.options}, false)
		if err == nil {
			err = tun.openStreams(wantedStreams(flags, params), func() (remote, error) {
				if int(logins.Add(1)) > tt.logins {
					return nil, errors.New("too many logins")
				}
				return &far{}, nil
			})
		}
		if (err != nil) != (tt.want < 0) {
			t.Errorf("%+v: %v", tt, err)
		} else if err == nil {
			parallel := withStreams(len(tun.streams), flags, params)&libvirt.MIGRATE_PARALLEL != 0
			if params.ParallelConnections != tt.want || parallel != (tt.want > 0) {
				t.Errorf("%+v: %d streams, parallel %v", tt, params.ParallelConnections, parallel)
			}
		}
	}
}

func TestLostStreamFailsOnlyTheMainChannel(t *testing.T) {
	for _, dialErr := range []error{nil, errors.New("refused")} {
		main, qemuMain := net.Pipe()
		stream, qemuStream := net.Pipe()
		tun := &tunnel{ctx: t.Context(), main: main}
		tun.begin(func() { tun.sendStream(stream, &far{dial: dialErr}) })
		if _, err := qemuStream.Write(make([]byte, 1<<20)); err != nil {
			t.Errorf("QEMU's write to the stream: %v", err)
		}
		qemuMain.SetDeadline(time.Now())
		if _, err := qemuMain.Read(nil); err != io.EOF {
			t.Errorf("the main channel is not closed: %v", err)
		}
		qemuStream.Close()
		tun.wg.Wait()
		if n := tun.sent.Load(); (n > 0) != (dialErr == nil) || n == 1<<20 {
			t.Errorf("%d bytes count as progress", n)
		}
	}
}
