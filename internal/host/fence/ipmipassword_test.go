package fence_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

func TestRealIPMIPasswordIsNoArgument(t *testing.T) {
	need(t, "ipmi_sim", "ipmitool", "fence_ipmilan")
	dir := t.TempDir()
	port, log := startBMC(t, dir), filepath.Join(dir, "log")
	record := `#!/bin/sh` + "\n" + `echo "${0##*/} $*" >>` + log + "\n"
	for name, script := range map[string]string{
		"own":    `exec /usr/bin/ipmitool "$@"`,
		"remote": `exec env -i /usr/bin/ipmitool "$@"`,
		"sudo":   `exec env -i "$@"`,
		"strict": `[ "$1" = /usr/bin/ipmitool ] && exec env -i "$@"`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(record+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	common := []string{"ipaddr=127.0.0.1", fmt.Sprint("ipport=", port), "login=fence", "lanplus=1", "cipher=3", "power_wait=0"}
	f := &fence.Fencer{}
	check := func(name, runs string, hidden bool, run func() error) {
		os.WriteFile(log, nil, 0o600)
		os.WriteFile(dir+"/power", []byte("1\n"), 0o600)
		err := run()
		power, _ := os.ReadFile(dir + "/power")
		calls, _ := os.ReadFile(log)
		if err != nil || string(power) != "0\n" || !strings.Contains(string(calls), runs) || strings.Contains(string(calls), "redhat") == hidden {
			t.Errorf("%s: %v, power %q; want 0, a run of %q, and a hidden password: %v\n%s", name, err, power, runs, hidden, calls)
		}
	}
	for name, c := range map[string]struct {
		attrs, runs string
		hidden      bool
	}{
		"own program":            {"passwd=redhat ,ipmitool_path=DIR/own", "own -I", true},
		"password script":        {"passwd=wrong,passwd_script=echo redhat,ipmitool-path=DIR/own", "own -I", true},
		"sudo":                   {`password="redhat",use_sudo=1,sudo_path=DIR/sudo`, "chassis power off", true},
		"cleared environment":    {"passwd=redhat,ipmitool_path=DIR/remote", "remote -I", false},
		"sudo for only ipmitool": {"passwd=redhat,sudo=1,sudo_path=DIR/strict", "strict /usr/bin/ipmitool", false},
	} {
		cfg := config(method("a", device("bmc", "action=off")))
		own := strings.Split(strings.ReplaceAll(c.attrs, "DIR", dir), ",")
		cfg.FenceDevices = []conf.FenceDevice{{Name: "bmc", Agent: "fence_ipmilan", Attrs: attrs(append(own, common...)...)}}
		check(name, c.runs, c.hidden, func() error {
			_, err := f.Method(t.Context(), cfg, 1, 0, 0)
			return err
		})
	}
	input := strings.Join(common, "\n") + "\naction=off\npassword=redhat\nipmitool_path=" + dir + "/own\n"
	check("RunAgent", "own -I", true, func() error { return f.RunAgent(t.Context(), "fence_ipmilan", input, io.Discard) })
}

// The password reaches ipmitool as the agent would have passed it.
func TestRealIPMIPasswordKeepsItsCharacters(t *testing.T) {
	need(t, "fence_ipmilan")
	program := filepath.Join(t.TempDir(), "ipmitool")
	const script = "#!/bin/sh\nprintf %s \"$IPMITOOL_PASSWORD\" >$0.got; echo 'ipmitool version 1; Chassis Power is on'\n"
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	const password = " a'b\"$c`d\\%s=ü "
	err := (&fence.Fencer{}).RunAgent(t.Context(), "fence_ipmilan", "action=status\nip=127.0.0.1\nipmitool_path="+program+"\npassword=\""+password+"\"\n", io.Discard)
	if got, _ := os.ReadFile(program + ".got"); err != nil || string(got) != password {
		t.Errorf("ipmitool gets %q, %v; want %q", got, err, password)
	}
}

func TestRealIPMIKeyIsNoArgument(t *testing.T) {
	need(t, "ipmi_sim", "ipmitool", "fence_ipmilan")
	dir := t.TempDir()
	program := filepath.Join(dir, "ipmitool")
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho \"$*\" >$0.got; exec /usr/bin/ipmitool \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for key, hidden := range map[string]bool{"270A245C01817f88ff20220a0000": true, "410042": false} {
		port := startBMCWithKey(t, t.TempDir(), key)
		input := fmt.Sprintf("action=status\nip=127.0.0.1\nipport=%d\nusername=fence\npassword=redhat\nlanplus=1\ncipher=3\nipmitool_path=%s\nhexadecimal_kg=%s\n", port, program, key)
		err := (&fence.Fencer{}).RunAgent(t.Context(), "fence_ipmilan", input, io.Discard)
		if got, _ := os.ReadFile(program + ".got"); err != nil || strings.Contains(string(got), key) == hidden {
			t.Errorf("ipmitool gets %q, %v; want a hidden key: %v", got, err, hidden)
		}
	}
}
