package lab

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const guestAddress = "192.168.30.50"

// clientPair is a pair whose guest web has a network of its own, with a client on it. The guest's address is set only
// once, so an answer also proves that the guest has not restarted.
type clientPair struct{ guestPair }

func newClientPair(t *testing.T) clientPair { return clientsOf(t, newWitnessPair(t)) }

func clientsOf(t *testing.T, hosts *witnessPair, edits ...string) clientPair {
	prereq.Programs(t, "qemu-ga", "ping")
	p := clientPair{guestPair{hosts, sharePath("pair")}}
	must(t, ip(t.Context(), "link add guests type bridge\naddr add 192.168.30.1/24 dev guests\nlink set guests up\n"))
	t.Cleanup(func() { _ = exec.Command("ip", "link", "del", "guests").Run() })
	for _, h := range p.Hosts {
		p.wire(t, h, "eth2")
	}
	shell(t, p.host1, "mkdir /root/agent; dpkg-deb --fsys-tarfile "+cacheDir+"/kernel.deb | tar -xC /root/agent --wildcards --xform 's,.*/,,' '*failover.ko*' '*/virtio_net.ko*'")
	defineAgentGuest(t, p.host1, "web", p.dir)
	const nic = "<interface type='bridge'><source bridge='%s'/><model type='virtio'/><rom enabled='no'/></interface>"
	shell(t, p.host1, fmt.Sprintf(`sed "s,</devices>,`+nic+nic+`&," /root/web.xml | virsh define /dev/stdin`, "br0", "isolated"))
	p.form(t, edits...)
	shell(t, p.host1, "virsh start web && ccs --addvm web --activate")
	p.inGuest(t, "web", "mkdir /sbin; ln -s /bin/hwclock /sbin; "+ // the agent needs it to set the time
		"for m in failover net_failover virtio_net; do insmod /$m.ko*; done; ip addr add "+guestAddress+"/24 dev eth0; ip link set eth0 up")
	awaitClient(t, true)
	return p
}

// wire gives a host that has just booted its network card and bridges. Only a card named eth2 joins br0.
func (p clientPair) wire(t *testing.T, h *Host, card string) {
	t.Helper()
	_ = ip(t.Context(), "link del "+h.Name+"-guests\n") // the kernel may not have deleted that of the last boot
	must(t, ip(t.Context(), fmt.Sprintf("link add %s-guests type veth peer name %s netns %d\nlink set %[1]s-guests master guests up\n", h.Name, card, h.pid())))
	shell(t, h, "ip link add isolated up type bridge; ip link add br0 up type bridge; ip link set eth2 master br0 up; true")
}

// awaitClient waits until the client's ping is answered, or is not.
func awaitClient(t *testing.T, answered bool) {
	t.Helper()
	eventually(t, 3*time.Minute, fmt.Sprint("the client gets an answer: ", answered), func() string {
		if out, err := exec.Command("ping", "-c", "1", "-W", "2", guestAddress).CombinedOutput(); (err == nil) != answered {
			time.Sleep(time.Second)
			return string(out)
		}
		return ""
	})
}

// TestGuestStaysReachable breaks the bridge of one host in ways that keep its carrier. The guest's second bridge has no
// port on any host.
func TestGuestStaysReachable(t *testing.T) {
	prereq.Long(t)
	p := newClientPair(t)
	const restart = "ip link del br0; ip link add br0 up type bridge; ip link set eth2 master br0"
	t.Run("an isolated bridge is valid", func(t *testing.T) {
		awaitMatch(t, p.host1, "CLUSTER OK", "clustat", "--check")
		run(t, p.host1, "clusvcadm", "-M", "vm:web", "-m", p.host2.ClusterName())
		run(t, p.host1, "clusvcadm", "-M", "vm:web", "-m", p.host1.ClusterName())
		awaitClient(t, true)
	})
	t.Run("the network restarts", func(t *testing.T) {
		shell(t, p.host1, restart)
		awaitClient(t, false)
		awaitClient(t, true)
		awaitService(t, vmDeadline, "vm:web", "started "+p.host2.ClusterName(), p.host2)
		wantOutput(t, p.host1, "clustat --history", "has left bridge br0")
	})
	t.Run("an administrator repairs the tap", func(t *testing.T) {
		h := p.owner(t, "web")
		shell(t, h, restart)
		awaitMatch(t, h, `vnet\d+ has left bridge br0`, "clustat", "--check")
		shell(t, h, "cmand doctor | sed -n 's/^ *# \\(ip link set vnet.* master br0\\)$/\\1/p' | sh")
		awaitClient(t, true)
		awaitMatch(t, h, "CLUSTER OK", "clustat", "--check")
		awaitService(t, vmDeadline, "vm:web", "started "+h.ClusterName(), h)
	})
	t.Run("a resume sets the clock", p.pauseAndResume)
	t.Run("an upgrade renames the card", p.rebootWithoutPort)
}

func (p clientPair) pauseAndResume(t *testing.T) {
	h := p.owner(t, "web")
	run(t, h, "clusvcadm", "--pause", "vm:web")
	time.Sleep(20 * time.Second)
	run(t, h, "clusvcadm", "--resume", "vm:web")
	eventually(t, time.Minute, "the guest's clock is right", func() string {
		asked := time.Now().Unix()
		text := try(t, h, "virsh", "domtime", "web").Stdout
		if at, _ := strconv.ParseInt(strings.TrimSpace(strings.TrimPrefix(text, "Time:")), 10, 64); at < asked-5 {
			return fmt.Sprintf("it is %d s behind", asked-at)
		}
		return ""
	})
}

func (p clientPair) rebootWithoutPort(t *testing.T) {
	owner := p.owner(t, "web")
	for _, h := range p.Hosts {
		must(t, h.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, fmt.Sprintf(stopDaemon, "cmand")), 0o755))
	}
	awaitMatch(t, owner, "CLUSTER OK", "clustat", "--check")
	first := p.peer(owner)
	run(t, owner, "clusvcadm", "--reboot", "all", "--no-wait", "--boot-timeout", "90")
	awaitOutputWithin(t, vmDeadline, first, haltedFile, "ls", haltedFile)
	allSucceed(t, first.PowerOff(), first.PowerOn(t.Context()))
	p.wire(t, first, "enp3s0")
	p.bringUp(t, first)
	eventually(t, witnessDeadline, "the plan stops", func() string {
		awaitClient(t, true)
		if _, err := owner.ReadFile(haltedFile); err == nil {
			t.Fatal("the last host with a network was rebooted")
		}
		if out := try(t, owner, "clustat", "--check").Stdout; !strings.Contains(out, "stopped") || !strings.Contains(out, "br0 has no uplink port") {
			time.Sleep(time.Second)
			return out
		}
		return ""
	})
	run(t, owner, "clusvcadm", "--undrain", first.ClusterName())
	if out := try(t, owner, "clusvcadm", "-M", "vm:web", "-m", first.ClusterName()); out.Exit == 0 {
		t.Fatal("the guest has migrated to the host without a port")
	}
	wantOutput(t, first, "cmand doctor || true", "br0 has an uplink port on only some nodes")
	shell(t, first, "ip link set enp3s0 name eth2; ip link set eth2 master br0 up")
	run(t, owner, "clusvcadm", "-M", "vm:web", "-m", first.ClusterName())
	awaitClient(t, true)
}
