package fence_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

// need fails unless all programs are installed.
func need(t *testing.T, programs ...string) {
	t.Helper()
	prereq.System(t)
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			if _, err := os.Stat(filepath.Join("/usr/sbin", p)); err != nil {
				t.Fatalf("%s is not installed; run make deps", p)
			}
		}
	}
}

func TestRealDummyAgent(t *testing.T) {
	need(t, "fence_dummy")
	status := filepath.Join(t.TempDir(), "status")
	if err := os.WriteFile(status, []byte("on"), 0o644); err != nil {
		t.Fatal(err)
	}
	cfg := config(method("a", device("dummy", "action=off")))
	cfg.FenceDevices = append(cfg.FenceDevices, conf.FenceDevice{Name: "dummy", Agent: "fence_dummy",
		Attrs: attrs("agent=fence_dummy", "type=file", "status_file="+status)})
	f := &fence.Fencer{}
	if rep, err := node(f, t.Context(), cfg, 1); err != nil {
		t.Fatalf("Node = %v, %+v", err, rep)
	}
	if b, err := os.ReadFile(status); err != nil || strings.TrimSpace(string(b)) != "off" {
		t.Errorf("%s holds %q, %v; want off", status, b, err)
	}
}

// The names of an article of 2007 reach an agent of today, which then fails for
// want of a management module.
func TestRealBladeCenter(t *testing.T) {
	need(t, "fence_bladecenter", "ssh")
	cfg := config(method("1", device("blade-mgmt", "blade=1")))
	cfg.FenceDevices = []conf.FenceDevice{{Name: "blade-mgmt", Agent: "fence_bladecenter",
		Attrs: attrs("agent=fence_bladecenter", "ipaddr=127.0.0.1", "ipport=1", "secure=1", "login=fence", "passwd=redhat")}}
	attempts, err := (&fence.Fencer{}).Method(t.Context(), cfg, 1, 0, 0)
	if err == nil || strings.Contains(err.Error(), "plug number") || strings.Contains(err.Error(), "unknown option") || !strings.Contains(err.Error(), "onnect") {
		t.Errorf("Method = %v, %v; want no connection", attempts, err)
	}
}

// Every old name of our table is unknown to an agent of today that was meant,
// and the new one known.
func TestRealMetadata(t *testing.T) {
	f := &fence.Fencer{}
	for agent, c := range map[string]struct {
		lost, now string
		fabric    bool
	}{
		"fence_bladecenter": {"blade", "plug", false}, "fence_hpblade": {"blade", "plug", false}, "fence_ilo": {"hostname", "ip", false},
		"fence_ilo2": {"hostname", "ip", false}, "fence_wti": {"ipaddress", "ip", false}, "fence_drac5": {"modulename module_name", "plug", false},
		"fence_apc_snmp": {"udpport", "ipport", false}, "fence_ifmib": {"udpport", "ipport", true}, "fence_vmware_soap": {"uuid", "plug", false},
		"fence_lpar": {"partition", "plug", false}, "fence_rsb": {"telnet_port", "ipport", false}, "fence_idrac": {"timeout", "power_timeout", false},
		"fence_ipmilan": {"option", "action", false}, "fence_scsi": {"option", "action", true}, "fence_mpath": {"option", "action", true},
		"fence_brocade": {"option", "action", true}, "fence_kdump": {"option", "action", false},
	} {
		need(t, agent)
		m, err := f.Metadata(t.Context(), agent)
		if err != nil {
			t.Errorf("%s: %v", agent, err)
			continue
		}
		known := func(name string) bool {
			return slices.ContainsFunc(m.Parameters, func(p fence.Parameter) bool { return p.Name == name })
		}
		for lost := range strings.FieldsSeq(c.lost) {
			if known(lost) || !known(c.now) {
				t.Errorf("%s: it knows %s: %v, %s: %v", agent, lost, known(lost), c.now, known(c.now))
			}
		}
		cfg := config(method("a", device("real")))
		cfg.FenceDevices = []conf.FenceDevice{{Name: "real", Agent: agent}}
		if got, want := f.Splits(t.Context(), cfg, 1, 0), !c.fabric && agent != "fence_kdump"; got != want {
			t.Errorf("%s: Splits = %v; want %v", agent, got, want)
		}
		if m.Fabric() != c.fabric {
			t.Errorf("%s: Fabric = %v; want %v", agent, m.Fabric(), c.fabric)
		}
	}
}

// A management controller that talks IPMI 2.0 over UDP, its power being a file.
func TestRealIPMI(t *testing.T) {
	need(t, "ipmi_sim", "ipmitool", "fence_ipmilan")
	dir := t.TempDir()
	port := startBMC(t, dir)
	power := filepath.Join(dir, "power")
	f := &fence.Fencer{}

	bmc := func(action, passwd string) *conf.Config {
		cfg := config(method("a", device("bmc", "action="+action)))
		cfg.FenceDevices = []conf.FenceDevice{{Name: "bmc", Agent: "fence_ipmilan", Attrs: attrs("agent=fence_ipmilan", "ipaddr=127.0.0.1",
			fmt.Sprintf("ipport=%d", port), "login=fence", "passwd="+passwd, "lanplus=1", "cipher=3", "power_timeout=20", "login_timeout=5", "verbose=1")}}
		return cfg
	}
	if rep, err := node(f, t.Context(), bmc("off", "redhat"), 1); err != nil {
		t.Fatalf("off: %v, %+v", err, rep)
	}
	if b, _ := os.ReadFile(power); string(b) != "0\n" {
		t.Errorf("power after off = %q; want 0", b)
	}
	status := func() string {
		t.Helper()
		all, err := f.Status(t.Context(), bmc("off", "redhat"), 1, 0)
		if err != nil || len(all) != 1 {
			t.Fatalf("Status = %v, %v", all, err)
		}
		return stateOf(all[0])
	}
	if got := status(); got != "off" {
		t.Errorf("Status = %q; want off", got)
	}
	cfg := bmc("on", "redhat")
	cfg.Nodes[0].Unfence = cfg.Nodes[0].Fence[0].Devices
	if rep, err := f.Unfence(t.Context(), cfg, 1); err != nil {
		t.Fatalf("on: %v, %+v", err, rep)
	}
	if b, _ := os.ReadFile(power); string(b) != "1\n" {
		t.Errorf("power after on = %q; want 1", b)
	}
	if got := status(); got != "on" {
		t.Errorf("Status = %q; want on", got)
	}
	_, err := node(f, t.Context(), bmc("off", "wrong-word"), 1)
	if err == nil || strings.Contains(err.Error(), "wrong-word") {
		t.Errorf("off with a wrong password = %v; want a failure that does not show it", err)
	}
	if b, _ := os.ReadFile(power); string(b) != "1\n" {
		t.Errorf("power after a refused off = %q; want 1", b)
	}
}

// startBMC runs ipmi_sim until the test ends and returns its UDP port.
func startBMC(t *testing.T, dir string) int { return startBMCWithKey(t, dir, "") }

// startBMCWithKey is startBMC with a hexadecimal Kg key, unless that is empty.
func startBMCWithKey(t *testing.T, dir, key string) int {
	t.Helper()
	keyLine := ""
	if key != "" {
		keyLine = "bmc_key " + key + strings.Repeat("0", 32-len(key))
	}
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := c.LocalAddr().(*net.UDPAddr).Port
	c.Close()
	files := map[string]string{
		"power": "1\n",
		// The chassis program is asked `ADDRESS get power` and `ADDRESS set power 0`.
		"chassis": "#!/bin/sh\n[ \"$2\" = set ] && echo \"$4\" >" + dir + "/power\n[ \"$2\" = get ] && echo \"power:$(cat " + dir + "/power)\"\nexit 0\n",
		"emu":     "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\nmc_enable 0x20\n",
		"lan.conf": fmt.Sprintf(`name "bmc"
set_working_mc 0x20
  startlan 1
    addr 127.0.0.1 %d
    priv_limit admin
    allowed_auths_admin none md2 md5 straight
    guid a123456789abcdefa123456789abcdef
    %s
  endlan
  chassis_control "%s/chassis 0x20"
  user 1 true "" "" user 10 none md2 md5 straight
  user 2 true "fence" "redhat" admin 10 none md2 md5 straight
`, port, keyLine, dir),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("ipmi_sim", "-n", "-c", filepath.Join(dir, "lan.conf"), "-f", filepath.Join(dir, "emu"), "-s", dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for {
		out, err := exec.CommandContext(ctx, "ipmitool", "-I", "lanplus", "-C", "3", "-H", "127.0.0.1", "-p", fmt.Sprint(port),
			"-U", "fence", "-P", "redhat", "-y", key, "chassis", "power", "status").CombinedOutput()
		if err == nil && strings.Contains(string(out), "Chassis Power") { // with -y, a failure has the exit status 0
			return port
		}
		if ctx.Err() != nil {
			t.Fatalf("ipmi_sim does not answer: %s", out)
		}
	}
}

// An agent of today prints its version, and succeeds, as soon as version is named.
// It does not when it is told nothing of it.
func TestRealBooleans(t *testing.T) {
	need(t, "fence_virsh")
	cfg := config(method("1", device("virsh", "port=1", "version=0")))
	cfg.FenceDevices = []conf.FenceDevice{{Name: "virsh", Agent: "fence_virsh",
		Attrs: attrs("agent=fence_virsh", "ipaddr=127.0.0.1", "ipport=1", "login=fence", "passwd=redhat")}}
	if attempts, err := (&fence.Fencer{}).Method(t.Context(), cfg, 1, 0, 0); err == nil || !strings.Contains(err.Error(), "onnect") {
		t.Errorf("Method = %v, %v; want no connection", attempts, err)
	}
}
