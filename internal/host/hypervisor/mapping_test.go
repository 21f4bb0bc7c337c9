package hypervisor

import (
	"errors"
	"strings"
	"testing"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

func suspend(d *libvirt.Domain) error { return d.Suspend() }

// The words are those of virsh domstate --reason.
func TestWords(t *testing.T) {
	tests := []struct {
		state  libvirt.DomainState
		reason int
		want   string
	}{
		{libvirt.DOMAIN_RUNNING, int(libvirt.DOMAIN_RUNNING_BOOTED), "running (booted)"},
		{libvirt.DOMAIN_RUNNING, int(libvirt.DOMAIN_RUNNING_MIGRATION_CANCELED), "running (migration canceled)"},
		{libvirt.DOMAIN_RUNNING, int(libvirt.DOMAIN_RUNNING_WAKEUP), "running (event wakeup)"},
		{libvirt.DOMAIN_RUNNING, int(libvirt.DOMAIN_RUNNING_POSTCOPY_FAILED), "running (post-copy failed)"},
		{libvirt.DOMAIN_BLOCKED, 0, "idle (unknown)"},
		{libvirt.DOMAIN_PAUSED, int(libvirt.DOMAIN_PAUSED_IOERROR), "paused (I/O error)"},
		{libvirt.DOMAIN_PAUSED, int(libvirt.DOMAIN_PAUSED_POSTCOPY_FAILED), "paused (post-copy failed)"},
		{libvirt.DOMAIN_PAUSED, int(libvirt.DOMAIN_PAUSED_API_ERROR), "paused (API error)"},
		{libvirt.DOMAIN_SHUTDOWN, int(libvirt.DOMAIN_SHUTDOWN_USER), "in shutdown (user)"},
		{libvirt.DOMAIN_SHUTOFF, int(libvirt.DOMAIN_SHUTOFF_DESTROYED), "shut off (destroyed)"},
		{libvirt.DOMAIN_SHUTOFF, int(libvirt.DOMAIN_SHUTOFF_DAEMON), "shut off (daemon)"},
		{libvirt.DOMAIN_CRASHED, int(libvirt.DOMAIN_CRASHED_PANICKED), "crashed (panicked)"},
		{libvirt.DOMAIN_PMSUSPENDED, 0, "pmsuspended (unknown)"},
		{libvirt.DOMAIN_NOSTATE, 0, "no state (unknown)"},
		{99, 99, "no state (unknown)"},
		{-1, -1, "no state (unknown)"},
	}
	for _, tt := range tests {
		if got := stateName(tt.state) + " (" + reasonName(tt.state, tt.reason) + ")"; got != tt.want {
			t.Errorf("state %d reason %d = %s; want %s", tt.state, tt.reason, got, tt.want)
		}
	}
	for detail, want := range map[libvirt.DomainEventStoppedDetailType]string{
		libvirt.DOMAIN_EVENT_STOPPED_SHUTDOWN:      "shutdown",
		libvirt.DOMAIN_EVENT_STOPPED_CRASHED:       "crashed",
		libvirt.DOMAIN_EVENT_STOPPED_MIGRATED:      "migrated",
		libvirt.DOMAIN_EVENT_STOPPED_FROM_SNAPSHOT: "from snapshot",
	} {
		if got := stoppedReason(int(detail)); got != want {
			t.Errorf("stoppedReason(%d) = %s; want %s", detail, got, want)
		}
	}
}

func TestTarget(t *testing.T) {
	tests := map[string]struct {
		mapping, uri, node string
		want               ssh.Destination
		err                string
	}{
		"no mapping":                   {"", "auto", "node1", ssh.Destination{Host: "node1"}, ""},
		"mapped":                       {"node1:a,node2:b", "", "node2", ssh.Destination{Host: "b"}, ""},
		"spaces":                       {"node1:a, node2:b", "", "node2", ssh.Destination{Host: "b"}, ""},
		"a node not listed":            {"node1:a", "", "node2", ssh.Destination{Host: "node2"}, ""},
		"no match within another name": {"xnode1:a,node1:b", "", "node1", ssh.Destination{Host: "b"}, ""},
		"IPv6 target":                  {"node1:fd00::1", "", "node1", ssh.Destination{Host: "fd00::1"}, ""},
		"uri with the agent's default": {"", "qemu+ssh://%s/system", "node1", ssh.Destination{Host: "node1"}, ""},
		"uri with user and port":       {"node1:a", "qemu+ssh://mig@%s:2222/system", "node1", ssh.Destination{Host: "a", User: "mig", Port: "2222"}, ""},
		"uri with a key":               {"", "qemu+ssh://%s/system?no_verify=1&keyfile=/root/mig", "node1", ssh.Destination{Host: "node1", Key: "/root/mig", Any: true}, ""},
		"uri that verifies":            {"", "qemu+ssh://%s/system?no_verify=0", "node1", ssh.Destination{Host: "node1"}, ""},
		"port of another transport":    {"", "qemu+tls://%s:16514/system", "node1", ssh.Destination{Host: "node1"}, ""},
		"uri without a host":           {"", "qemu:///system", "node1", ssh.Destination{}, "has no host name"},
		"uri for xen":                  {"", "xenmigr://%s/", "node1", ssh.Destination{}, "not a QEMU URI"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got, err := target(&conf.VM{Mapping: tt.mapping, MigrationURI: tt.uri}, tt.node)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("target = %v; want error %q", err, tt.err)
				}
				return
			}
			tt.want.Node = tt.node
			if err != nil || got != tt.want {
				t.Errorf("target = %+v, %v; want %+v", got, err, tt.want)
			}
		})
	}
}

func TestMigrationFlags(t *testing.T) {
	const live, move = libvirt.MIGRATE_LIVE | libvirt.MIGRATE_AUTO_CONVERGE, libvirt.MIGRATE_PERSIST_DEST | libvirt.MIGRATE_UNDEFINE_SOURCE
	tests := map[string]struct {
		vm         conf.VM
		persistent bool
		want       libvirt.DomainMigrateFlags
		bandwidth  uint64
		err        string
	}{
		"live":               {conf.VM{Migrate: "live"}, true, live | move, 0, ""},
		"pause":              {conf.VM{Migrate: "pause"}, true, move, 0, ""},
		"no throttling":      {conf.VM{NoAutoConverge: true}, false, libvirt.MIGRATE_LIVE, 0, ""},
		"transient":          {conf.VM{Migrate: "live"}, false, live, 0, ""},
		"done anyway":        {conf.VM{MigrateOptions: "--p2p --tunnelled --verbose"}, false, live, 0, ""},
		"unsafe when asked":  {conf.VM{MigrateOptions: "--unsafe"}, false, live | libvirt.MIGRATE_UNSAFE, 0, ""},
		"several":            {conf.VM{MigrateOptions: "--auto-converge --bandwidth 30"}, false, live | libvirt.MIGRATE_AUTO_CONVERGE, 30, ""},
		"bandwidth with =":   {conf.VM{MigrateOptions: "--bandwidth=5"}, false, live, 5, ""},
		"bandwidth, nothing": {conf.VM{MigrateOptions: "--bandwidth"}, false, 0, 0, "--bandwidth"},
		"post-copy":          {conf.VM{MigrateOptions: "--postcopy"}, false, 0, 0, `"--postcopy" is not supported`},
		"a stray word":       {conf.VM{MigrateOptions: "fast"}, false, 0, 0, `"fast" is not supported`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			flags, params, err := migration(&tt.vm, tt.persistent)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("migration = %v; want error %q", err, tt.err)
				}
				return
			}
			if err != nil || flags != tt.want || params.Bandwidth != tt.bandwidth || params.BandwidthSet != (tt.bandwidth > 0) {
				t.Errorf("migration = %b, %+v, %v; want %b, bandwidth %d", flags, params, err, tt.want, tt.bandwidth)
			}
		})
	}
}

func TestResolveMigration(t *testing.T) {
	on := func(state, reason string) observation {
		return observation{VM: cluster.VM{Running: true, State: state, Reason: reason}, found: true}
	}
	off, silent := observation{}, observation{err: errors.New("libvirtd is not responding")}
	running, paused := on("running", "booted"), on("paused", "migrating")
	const pending, sent, refused, done = cluster.HandoverPending, cluster.HandoverSent, cluster.HandoverRefused, cluster.HandoverDone
	tests := map[string]struct {
		here, there observation
		handover    cluster.Handover
		arrived     bool
		outcome     Outcome
		final       bool
	}{
		"gone here, runs there":             {off, on("running", "migrated"), done, true, 0, true},
		"the same without a reply":          {off, on("running", "migrated"), sent, true, 0, true},
		"paused by its user, arrived":       {off, on("paused", "user"), done, true, 0, true},
		"confirmed, silence there":          {off, silent, done, true, 0, true},
		"silence here, runs there":          {silent, running, done, true, 0, false},
		"leftover here, runs there":         {paused, running, sent, true, 0, false},
		"runs here, nothing there":          {running, off, pending, false, StillHere, true},
		"runs here, leftover there":         {running, paused, pending, false, StillHere, false},
		"runs here, silence there":          {running, silent, pending, false, StillHere, true},
		"silence on both":                   {silent, silent, pending, false, StillHere, true},
		"runs here, refused there":          {running, off, refused, false, StillHere, true},
		"not yet resumed here":              {paused, off, pending, false, StillHere, false},
		"paused by its user, nothing there": {on("paused", "user"), off, pending, false, StillHere, true},
		"crashed during the transfer":       {off, off, pending, false, Uncertain, true},
		"runs on both":                      {running, running, pending, false, Uncertain, true},
		"resumed by an administrator":       {running, silent, sent, false, Uncertain, true},
		"confirmed, but on neither":         {off, off, done, false, Uncertain, true},
		"no reply, silence there":           {off, silent, sent, false, Uncertain, true},
		"no reply, waiting there":           {off, paused, sent, false, Uncertain, false},
		"leftover here, nothing there":      {paused, off, sent, false, Uncertain, false},
		"post-copy failed there":            {off, on("running", "post-copy failed"), sent, false, Uncertain, false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			arrived, outcome, final := resolveMigration(tt.here, tt.there, tt.handover)
			if arrived != tt.arrived || outcome != tt.outcome || final != tt.final {
				t.Errorf("settle = %v, %v, %v; want %v, %v, %v", arrived, outcome, final, tt.arrived, tt.outcome, tt.final)
			}
		})
	}
}
