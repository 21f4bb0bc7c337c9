package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
)

const (
	fullHostVMs   = 24
	fullHostToken = 3000 // milliseconds
	slowPowerOn   = 5 * time.Second
)

const blankDisk = `<disk type='file' device='disk'><driver name='qemu' type='qcow2' cache='none'/>` +
	`<source file='%s'/><target dev='vda' bus='virtio'/></disk>`

// idleVM has no disk or a blank one, so it halts in its firmware.
const idleVM = `<domain type='qemu'>
  <name>%s</name>
  <uuid>00000000-0000-4000-8000-%012d</uuid>
  <memory unit='MiB'>16</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/><tcg><tb-cache unit='MiB'>32</tb-cache></tcg></features>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    %s
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
`

// fullHost is a lab of three hosts, of which the last runs all VMs.
type fullHost struct {
	*Lab
	full    *Host
	others  []*Host
	vms     []string
	results samples
}

// BenchmarkFullHost drains a host with many VMs, fills it again, and cuts its power. Plain virsh
// shows what the migrations and starts cost by themselves. Each run builds a new cluster. Repeat the
// whole command, because -count would not alternate between the contenders.
func BenchmarkFullHost(b *testing.B) {
	for _, kind := range []struct {
		name    string
		measure func(*fullHost, *testing.B)
	}{{"fangnetz", (*fullHost).fangnetz}, {"pacemaker", (*fullHost).pacemaker}, {"virsh", (*fullHost).virsh}} {
		b.Run(kind.name, func(b *testing.B) {
			f := newFullHost(b)
			f.addDisks(b)
			kind.measure(f, b)
			f.results.report(b)
		})
	}
}

func newFullHost(b *testing.B) *fullHost {
	l := cordRack(b, 3, timing.DeviceTimeout)
	f := &fullHost{Lab: l, full: l.Hosts[2], others: l.Hosts[:2], results: samples{}}
	f.full.SetSwitch(Switch{OnDelay: slowPowerOn})
	for i := range fullHostVMs {
		f.vms = append(f.vms, fmt.Sprint("idle", i))
		f.writeXML(b, i, "")
	}
	return f
}

func (f *fullHost) writeXML(b *testing.B, vm int, disk string) {
	for _, h := range f.Hosts {
		must(b, h.WriteFile("/root/"+f.vms[vm]+".xml", fmt.Sprintf(idleVM, f.vms[vm], vm, disk), 0o644))
	}
}

// addDisks gives each VM an image on a share. Every second one has a backing file.
func (f *fullHost) addDisks(b *testing.B) {
	s := newShare(b, "full")
	for _, h := range f.Hosts {
		s.mount(b, h)
	}
	const create = "qemu-img create -q -f qcow2 "
	template := sharePath(s.name) + "/template.qcow2"
	run(b, f.full, "sh", "-c", create+template+" 1G")
	for i, name := range f.vms {
		image := sharePath(s.name) + "/" + name + ".qcow2"
		run(b, f.full, "sh", "-c", create+[]string{"", "-F qcow2 -b " + template + " "}[i%2]+image+" 1G")
		f.writeXML(b, i, fmt.Sprintf(blankDisk, image))
	}
}

func (f *fullHost) fangnetz(b *testing.B) {
	run(b, f.full, "virsh", f.each("define /root/VM.xml;"))
	startRecommended(b, f.Lab, nil, f.vms...)
	run(b, f.full, "sh", "-ec", f.each("clusvcadm -e vm:VM -m "+f.full.ClusterName()+";"))
	f.drain(b, "clusvcadm --drain "+f.full.ClusterName())
	run(b, f.full, "clusvcadm", "--undrain", f.full.ClusterName())
	f.cutPower(b)
}

// startPacemaker starts a cluster that runs each VM on its home, and moves it back there.
func (f *fullHost) startPacemaker(b *testing.B, home func(vm int) *Host) {
	var homes string
	for i, name := range f.vms {
		homes += fmt.Sprintf(`<rsc_location id="%s-home" rsc="%[1]s" node="%s" score="100"/>`, name, home(i).Name)
	}
	guest := virtualDomainXML("VM", `<meta_attributes id="VM-meta">`+nvpairsOf("VM", "allow-migrate=true")+`</meta_attributes>`, "migration_transport=ssh")
	pacemaker{
		totem:   fmt.Sprintf("token: %d\ntoken_coefficient: 0\ntoken_retransmits_before_loss_const: 10\n", fullHostToken),
		options: nvpairs("startup-fencing=false"),
		resources: `<primitive id="power" class="stonith" type="fence_ipmilan"><instance_attributes id="power-settings">` +
			nvpairs(pacemakerBMCSettings(f.full)...) +
			`</instance_attributes></primitive>` + f.each(guest),
		constraints: homes + `<rsc_location id="power-away" rsc="power" node="` + f.full.Name + `" score="-INFINITY"/>`,
	}.start(b, f.Hosts, len(f.vms)+1)
}

func (f *fullHost) pacemaker(b *testing.B) {
	f.startPacemaker(b, func(int) *Host { return f.full })
	standby := "crm_attribute --node " + f.full.Name + " --name standby --update "
	f.drain(b, standby+"on")
	run(b, f.full, "sh", "-ec", standby+"off")
	f.awaitFull(b)
	run(b, f.full, "crm_resource", "--wait")
	f.cutPower(b)
}

// listenOnTCP restarts the libvirtd of a lab host, so that it needs neither a login nor encryption.
const listenOnTCP = `printf 'listen_tls = 0\nlisten_tcp = 1\nauth_tcp = "none"\n' >>/etc/libvirt/libvirtd.conf
pkill -x libvirtd; while pgrep -x libvirtd; do sleep 0.1; done
setsid libvirtd --listen </dev/null >>/var/log/libvirtd.log 2>&1 &
until virsh -c qemu+tcp://localhost/system capabilities; do sleep 0.1; done`

// virsh runs four migrations at a time without encryption, and four starts at a time on each host.
func (f *fullHost) virsh(b *testing.B) {
	for _, h := range f.others {
		run(b, h, "sh", "-ec", listenOnTCP)
	}
	run(b, f.full, "virsh", f.each("create /root/VM.xml;"))
	var migrations string
	shares := make([]string, len(f.others))
	for i, name := range f.vms {
		to := i / 2 % len(f.others) // each host gets VMs with and without a backing file
		migrations += fmt.Sprintf("%s qemu+tcp://%s/system tcp://%[2]s ", name, f.others[to].ClusterName())
		shares[to] += name + " "
	}
	f.drain(b, "echo "+migrations+"| xargs -n 3 -P 4 virsh migrate --live --p2p")
	for i, h := range f.others {
		run(b, h, "sh", "-ec", "echo "+shares[i]+"| xargs -n 1 -P 4 virsh destroy")
	}
	began := time.Now()
	for i, h := range f.others {
		run(b, h, "sh", "-ec", "echo "+shares[i]+"| xargs -n 1 | xargs -P 4 -I VM virsh create /root/VM.xml >/var/log/starts.log 2>&1 &")
	}
	first, last := f.awaitLogged(b, "starting up libvirt", began, f.others...)
	f.results.add("4-first-to-last-s", last.Sub(first).Seconds())
}

// each repeats a text for all VMs, with their names in place of VM.
func (f *fullHost) each(text string) (all string) {
	for _, name := range f.vms {
		all += strings.ReplaceAll(text, "VM", name)
	}
	return all
}

// awaitFull waits until all VMs run on the full host and their firmware has halted.
func (f *fullHost) awaitFull(b *testing.B) {
	awaitOutput(b, f.full, "idle", len(f.vms), "sh", "-c", "sleep 1; virsh list --name --state-running")
	time.Sleep(5 * time.Second)
}

// drain measures the time from a command until the last VM has left by live migration.
func (f *fullHost) drain(b *testing.B, command string) {
	f.awaitFull(b)
	began, cpu := time.Now(), busySeconds(b)
	run(b, f.full, "sh", "-ec", command)
	_, last := f.awaitLogged(b, "shutting down, reason=migrated", began, f.full)
	f.results.add("5-drain-s", last.Sub(began).Seconds())
	f.results.add("6-drain-cpu-s", busySeconds(b)-cpu)
}

// cutPower measures a failover with the default fence action, and checks that the host is switched on again.
func (f *fullHost) cutPower(b *testing.B) {
	f.awaitFull(b)
	cut := time.Now()
	must(b, f.full.PowerOff())
	first, last := f.awaitLogged(b, "starting up libvirt", cut, f.others...)
	events := f.PowerEvents(cut)
	off := slices.IndexFunc(events, func(e PowerEvent) bool { return e.Host == f.full.Name && e.Answer == "power:0" })
	if off < 0 || events[off].At.After(first) {
		b.Fatalf("a VM was started before its host was fenced: %+v", events)
	}
	f.results.add("1-off-to-first-s", first.Sub(events[off].At).Seconds())
	f.results.add("2-cut-to-first-s", first.Sub(cut).Seconds())
	f.results.add("3-cut-to-last-s", last.Sub(cut).Seconds())
	f.results.add("4-first-to-last-s", last.Sub(first).Seconds())
	eventually(b, time.Minute, f.full.Name+" is switched on", func() string {
		if !f.full.On() {
			return "it is off"
		}
		return ""
	})
}

// awaitLogged waits until libvirt has logged something for each VM on one of the hosts, and returns
// the times of the first and the last of these lines.
func (f *fullHost) awaitLogged(b *testing.B, what string, since time.Time, hosts ...*Host) (first, last time.Time) {
	var times []time.Time
	for _, name := range f.vms {
		eventually(b, 2*time.Minute, name+": "+what, func() string {
			for _, h := range hosts {
				at, err := h.lastLogged(name, what)
				must(b, err)
				if at.After(since) {
					times = append(times, at)
					return ""
				}
			}
			return "not in its log"
		})
	}
	return slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare)
}
