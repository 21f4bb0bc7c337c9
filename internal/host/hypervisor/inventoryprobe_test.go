package hypervisor

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// hostReferences compares predictions about paths, ports, CPUs and memory with real starts.
func (h *hosts) hostReferences(t *testing.T, here *Host) {
	busy, err := net.Listen("tcp", "127.0.0.1:5977")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	device := func(xml string) string { return minimalVM("", "", xml) }
	tuned := func(xml string) string { return minimalVM("", xml, "") }
	for definition, want := range map[string]string{
		tuned("<cputune><vcpupin vcpu='0' cpuset='1000'/></cputune>"):                                                            "pinned CPU 1000",
		tuned("<numatune><memory nodeset='63'/></numatune>"):                                                                     "NUMA node 63",
		tuned("<memoryBacking><hugepages><page size='16384'/></hugepages></memoryBacking>"):                                      "huge page size 16384 KiB",
		tuned("<sysinfo type='fwcfg'><entry name='opt/org.example/a' file='/none'/></sysinfo>"):                                  "fw_cfg file /none",
		device("<serial type='tcp'><source mode='bind' host='0.0.0.0' service='5977'/></serial>"):                                "TCP port 5977 is in use",
		device("<interface type='user'><rom file='/none'/></interface>"):                                                         "ROM file /none",
		device("<serial type='pty'><log file='/none/log'/></serial>"):                                                            "log directory /none",
		device("<serial type='unix'><source mode='bind' path='/none/s'/></serial>"):                                              "socket directory /none",
		device("<serial type='unix'><source mode='connect' path='/run/none'/></serial>"):                                         "socket /run/none",
		device("<input type='evdev'><source dev='/dev/none'/></input>"):                                                          "input device /dev/none",
		device("<video><model type='vbox'/></video>"):                                                                            "video model vbox",
		minimalVM("<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader><nvram template='/none'/>", "", ""): "template /none",
	} {
		wantPrediction(t, here, definition, want)
	}
	wantMovedDisplay(t, here, device("<graphics type='vnc' port='5977'/>"), "TCP port 5977 is in use")
	sh(t, "truncate -s 1M %s/installed", h.dir)
	for _, options := range []string{"debian11", "win10 --boot uefi --tpm default --graphics vnc --sound default --redirdev usb,type=pty"} {
		definition := sh(t, "virt-install --connect '%s' --print-xml --import -n vm1 --memory 2048 --disk %s/installed --network user --osinfo %s 2>/dev/null", here.uri, h.dir, options)
		if got := readinessOf(t, here, definition).Problems; len(got) > 0 {
			t.Errorf("virt-install --osinfo %s: %+v", options, got)
		}
	}
}

// runningVM checks a VM that holds a port, has a hot-plugged disk, and runs jobs.
func (h *hosts) runningVM(t *testing.T, here *Host) {
	sh(t, "cd %s; qemu-img create -f qcow2 job 1M; mkdir extra; mount -t tmpfs none extra; truncate -s 1M extra/disk", h.dir)
	defer sh(t, "umount -l %s/extra", h.dir)
	definition := minimalVM("", "", `<graphics type='vnc' port='5978'/><serial type='pty'/><rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
<disk type='file'><driver type='qcow2'/><source file='`+h.dir+"/job'/><target dev='vda'/></disk>")
	wantPrediction(t, here, definition, "")
	if err := here.Start(t.Context(), vm("vm1"), definition); err != nil {
		t.Fatal(err)
	}
	defer h.virsh(t, here, "'destroy vm1; undefine vm1'")
	h.virsh(t, here, "attach-disk vm1 "+h.dir+"/extra/disk vdb")
	write(t, h.dir+"/backup.xml", "<domainbackup mode='pull'><server name='127.0.0.1' port='10809'/></domainbackup>")
	node := nodeWith(here, map[string]string{"vm1": definition})
	node.Login = func(context.Context, conf.Service, string) error { return nil }
	req := readiness.Request{VMs: []conf.Service{vm("vm1")}, Pinned: []string{"vm:vm1"}, MigrateTo: map[string][]string{"vm:vm1": {"target"}}, Timeout: time.Minute}
	req.VMs[0].VM.MigrateOptions = "--unsafe" // libvirt cannot see that the directory is shared
	for _, step := range [][2]string{
		{"version", ""},
		{"backup-begin vm1 " + h.dir + "/backup.xml", "a backup is running; wait for it, or end it with 'virsh domjobabort vm1'"},
		{"domjobabort vm1", ""},
		{"blockcopy vm1 vda " + h.dir + "/copy --transient-job", "a block copy job is running on disk vda"},
		{"blockjob vm1 vda --abort", ""},
	} {
		h.virsh(t, here, step[0])
		eventually(t, "the result of "+step[0], func() error {
			r := readiness.Check(t.Context(), node, req)
			got := r.Problems["vm:vm1"]
			if len(got) != min(1, len(step[1])) || !strings.HasPrefix(got.Summary(readiness.Busy), step[1]) || !strings.Contains(fmt.Sprint(r.Uses), "/extra") {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	req.Live = sh(t, "virsh -c '%s' dumpxml vm1", here.uri)
	if got := readiness.Check(t.Context(), node, req).Problems; len(got) > 0 {
		t.Errorf("the live XML has %+v", got)
	}
}

func nodeWith(h *Host, definitions map[string]string) readiness.Node {
	return readiness.Node{Libvirt: h.Inventory, Definition: func(svc conf.Service) (string, error) { return definitions[svc.Name], nil }}
}

func wantProbe(t *testing.T, node readiness.Node, target readiness.Target, want string) {
	t.Helper()
	eventually(t, "a probe that finds "+want, func() error {
		p := readiness.Probe(t.Context(), node, target)
		if (p == nil) != (want == "") || p != nil && !strings.Contains(fmt.Sprint(p.Severity, " ", p.Text), want) {
			return fmt.Errorf("%s: %+v", target, p)
		}
		return nil
	})
}

// probes breaks a mount, an uplink and the system disk.
func (h *hosts) probes(t *testing.T, here *Host) {
	sh(t, `cd %s; mkdir mnt; mount -t tmpfs -o size=2M none mnt; echo data >mnt/disk
ip link add near up type veth peer name far; ip link set far up; ip link add brup up type bridge; ip link add port link near up master brup type macvlan`, h.dir)
	defer sh(t, "ip link del near; ip link del brup")
	definition := minimalVM("", "", "<interface type='bridge'><source bridge='brup'/></interface><disk type='file'><source file='"+h.dir+"/mnt/disk'/></disk>")
	node, uses := nodeWith(here, nil), readinessOf(t, here, definition).Uses["vm:vm1"]
	if len(uses) != 2 {
		t.Fatalf("the VM uses %v", uses)
	}
	uplink, mount, host := uses[0], uses[1], readiness.HostTargets(h.dir+"/mnt")
	for _, step := range []struct {
		command string
		target  readiness.Target
		want    string
	}{
		{"", host[0], ""}, {"", host[1], ""}, {"", uplink, ""}, {"", mount, ""},
		{"ip link set far down", uplink, "failing port, the uplink of bridge brup, has no carrier"},
		{"ip link set far up", uplink, ""},
		{"! cat /dev/zero >mnt/fill", host[1], "/mnt is full"},
		{"rm mnt/*", mount, ""},
		{"mount -o remount,ro mnt", mount, "/mnt is read-only"}, {"", host[1], "/mnt is read-only"},
		{"umount mnt", mount, "/mnt is not mounted"},
	} {
		sh(t, "cd %s\n%s", h.dir, step.command)
		wantProbe(t, node, step.target, step.want)
	}
}

// blockDevice checks a disk that is named through a symbolic link to a device.
func (h *hosts) blockDevice(t *testing.T, here *Host) {
	device := strings.TrimSpace(sh(t, `cd %s; truncate -s 1M loop; device=$(losetup -f --show loop); ln -s $device device; echo $device`, h.dir))
	defer sh(t, "losetup -d %s", device)
	r := readinessOf(t, here, minimalVM("", "", "<disk type='block'><source dev='"+h.dir+"/device'/></disk>"))
	uses := r.Uses["vm:vm1"]
	if len(r.Problems) > 0 || len(uses) != 1 || uses[0].Need != (cluster.Need{Kind: cluster.NeedDevice, Name: device}) {
		t.Fatalf("%+v; want only the target %s", r, device)
	}
	wantProbe(t, nodeWith(here, nil), uses[0], "")
	sh(t, "mv %s %[1]s.gone", device)
	defer sh(t, "mv %s.gone %[1]s", device)
	wantProbe(t, nodeWith(here, nil), uses[0], "failing device "+device+" has disappeared")
}

// hungMount checks VMs on a FUSE mount that never answers, through a symbolic link and a pool, and one VM elsewhere.
func (h *hosts) hungMount(t *testing.T, here *Host) {
	dir := h.dir + "/hung"
	sh(t, "mkdir %s; ln -s hung %s/link", dir, h.dir)
	h.virsh(t, here, "'pool-define-as hung dir --target "+dir+"; pool-autostart hung; pool-start hung'")
	defer h.virsh(t, here, "'pool-destroy hung; pool-undefine hung'")
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err == nil {
		err = syscall.Mount("none", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fuse.Fd()))
	}
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	defer fuse.Close()
	definitions, req := map[string]string{}, readiness.Request{Timeout: 6 * time.Second}
	for i := range 101 {
		source := fmt.Sprintf("file='%s/link/%d'", h.dir, i)
		if i%2 == 1 {
			source = fmt.Sprintf("pool='hung' volume='%d'", i)
		} else if i == 100 {
			source = "file='/none'"
		}
		name := fmt.Sprint("hung", i)
		req.VMs, definitions[name] = append(req.VMs, vm(name)), strings.Replace(minimalVM("", "", "<disk><source "+source+"/></disk>"), "vm1", name, 1)
	}
	for _, want := range []string{"hung file system " + dir + " does not respond", "failing file system " + dir + " fails: transport endpoint is not connected"} {
		r := readiness.Check(t.Context(), nodeWith(here, definitions), req)
		for i, svc := range req.VMs {
			if i == 100 {
				want = "blocker disk /none does not exist"
			}
			if got := r.Problems[svc.FullName()]; len(got) != 1 || fmt.Sprint(got[0].Severity, " ", got[0].Text) != want {
				t.Fatalf("%s has %+v; want %s", svc.Name, got, want)
			}
		}
		h.virsh(t, here, "pool-info hung") // a refresh would still hold the pool's lock
		fuse.Close()
	}
}

func TestOneInquiryPerDomain(t *testing.T) {
	h := driver(t)
	if err := h.Start(t.Context(), vm("web"), definition); err != nil {
		t.Fatal(err)
	}
	i, entered, release := inventory{h, h.at("web")[0]}, make(chan struct{}), make(chan struct{})
	go inquireDomain(t.Context(), i, "web", func(*libvirt.Domain) (int, error) { close(entered); <-release; return 0, nil })
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, _, err := i.Domain(ctx, "web"); err == nil {
		t.Error("a second question was sent while the first hung")
	}
	close(release)
	eventually(t, "an answer", func() error { _, _, err := i.Domain(t.Context(), "web"); return err })
}
