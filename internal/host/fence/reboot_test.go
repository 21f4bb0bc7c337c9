package fence_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// libraryAgent has the metadata of an agent that uses the Python library, and logs plug and action.
const libraryAgent = `#!/bin/sh
[ "$2" = metadata ] && exec echo '<resource-agent><parameters><parameter name="retry_on"/><parameter name="method"><content default="METHOD"/></parameter></parameters>
<actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/></actions></resource-agent>'
action=reboot
while IFS== read -r key value; do
	case $key in plug) plug=$value ;; action) action=$value ;; broken) broken=$value ;; esac
done
[ "$action" = "$broken" ] && { echo "no $action" >&2; exit 1; }
printf '%s ' "$plug:$action" >>"$0.log"
`

func TestSplitReboot(t *testing.T) {
	for name, c := range map[string]struct {
		agent   string
		method  string // the agent's default
		devices []string
		want    string // | is the moment at which recovery begins
	}{
		"default action":     {"fence_apc", "onoff", []string{"plug=1"}, "1:off | 1:on "},
		"explicit reboot":    {"fence_apc", "onoff", []string{"plug=1 option=Reboot"}, "1:off | 1:on "},
		"only the last":      {"fence_apc", "onoff", []string{"plug=1", "plug=2"}, "1:reboot 2:off | 2:on "},
		"off stays off":      {"fence_apc", "onoff", []string{"plug=1 action=off"}, "1:off | "},
		"explicit on":        {"fence_apc", "onoff", []string{"plug=1 action=off", "plug=2", "plug=1 action=on"}, "1:off 2:reboot 1:on | "},
		"cycle":              {"fence_apc", "onoff", []string{"plug=1 method=Cycle"}, "1:reboot | "},
		"cycle by default":   {"fence_apc", "cycle", []string{"plug=1"}, "1:reboot | "},
		"onoff by request":   {"fence_apc", "cycle", []string{"plug=1 method=onoff"}, "1:off | 1:on "},
		"no attempt at on":   {"fence_apc", "onoff", []string{"plug=1 retry_on=0"}, "1:reboot | "},
		"network fencing":    {"fence_azure_arm", "onoff", []string{"plug=1 network_fencing=1"}, "1:reboot | "},
		"on ends isolation":  {"fence_aws_vpc_net", "onoff", []string{"plug=1"}, "1:reboot | "},
		"unknown agent":      {"fence_apc_wrapper", "onoff", []string{"plug=1"}, "1:reboot | "},
		"power-on that errs": {"fence_apc", "onoff", []string{"plug=1 broken=on"}, "1:off | exit status 1: no on"},
	} {
		t.Run(name, func(t *testing.T) {
			agent := filepath.Join(t.TempDir(), c.agent)
			if err := os.WriteFile(agent, []byte(strings.Replace(libraryAgent, "METHOD", c.method, 1)), 0o755); err != nil {
				t.Fatal(err)
			}
			cfg, f := config(method("a")), fencer(t)
			cfg.FenceDevices = []conf.FenceDevice{{Name: "pdu", Agent: agent}}
			for _, text := range c.devices {
				cfg.Nodes[0].Fence[0].Devices = append(cfg.Nodes[0].Fence[0].Devices, device("pdu", strings.Fields(text)...))
			}
			var err error
			if f.Splits(t.Context(), cfg, 1, 0) {
				_, err = f.PowerOff(t.Context(), cfg, 1, 0)
			} else {
				_, err = f.Method(t.Context(), cfg, 1, 0, 0)
			}
			if err != nil {
				t.Fatal(err)
			}
			before, _ := os.ReadFile(agent + ".log")
			_, err = f.PowerOn(t.Context(), cfg, 1, 0)
			all, _ := os.ReadFile(agent + ".log")
			got := string(before) + "| " + string(all[len(before):])
			if err != nil {
				_, cause, _ := strings.Cut(err.Error(), ": ")
				got += cause
			}
			if got != c.want {
				t.Errorf("the agent ran %q; want %q", got, c.want)
			}
		})
	}
}

// The member that takes over a power-on may lack the agent.
func TestPowerOnWithoutAgent(t *testing.T) {
	if _, err := fencer(t).PowerOn(t.Context(), config(method("a", device("absent"))), 1, 0); err == nil {
		t.Error("PowerOn succeeded; want an error")
	}
}
