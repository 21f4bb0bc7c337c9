package lab

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// The credentials of every BMC. fence_ipmilan also needs lanplus="1" cipher="3".
const (
	PowerUser     = "fence"
	PowerPassword = "redhat"
)

// firmware is the delay between a power-on by the BMC and the boot. Real hardware takes far
// longer. Without a delay, the host would be back before the fence agent exits.
const firmware = 5 * time.Second

// bmcCommands sets up the BMC that ipmi_sim emulates (ipmi_sim_cmd(5)).
const bmcCommands = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr
mc_enable 0x20
`

// bmcConfig returns the BMC's network configuration (ipmi_lan(5)).
func bmcConfig(h *Host, supply int, program string) string {
	return fmt.Sprintf(`name "%s"
set_working_mc 0x20
  startlan 1
    addr %s 623
    priv_limit admin
    allowed_auths_callback none md2 md5 straight
    allowed_auths_user none md2 md5 straight
    allowed_auths_operator none md2 md5 straight
    allowed_auths_admin none md2 md5 straight
    guid a123456789abcdefa123456789ab%02x%02x
  endlan
  chassis_control "%s %s %d"
  user 1 true "" "" user 10 none md2 md5 straight
  user 2 true "%s" "%s" admin 10 none md2 md5 straight
`, h.Name, h.SupplyAddress(supply), supply, h.number, program, h.Name, supply, PowerUser, PowerPassword)
}

// startPower starts a BMC for each host. A BMC is an ipmi_sim outside the host, whose chassis
// program forwards requests to the lab.
func (l *Lab) startPower(ctx context.Context) error {
	var err error
	if l.power, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return err
	}
	l.wg.Go(l.servePower)

	script := fmt.Sprintf("#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/%d && echo \"$*\" >&3 && read -r answer <&3 && echo \"$answer\"\n", l.power.Addr().(*net.TCPAddr).Port)
	if err := os.MkdirAll(powerDir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(chassisProgram, []byte(script), 0o755); err != nil {
		return err
	}
	for _, h := range l.Hosts {
		if err := l.startBMC(h, 1); err != nil {
			return err
		}
	}
	return nil
}

const (
	powerDir       = rackDir + "/power"
	chassisProgram = powerDir + "/chassis"
)

// AddSupply gives the host a second power supply, with its own BMC at [Host.SupplyAddress] 2.
// The host then loses power only when both supplies are off.
func (h *Host) AddSupply(ctx context.Context) error {
	const second = 2
	if err := ip(ctx, fmt.Sprintf("addr add %s/24 dev %s\n", h.SupplyAddress(second), Public)); err != nil {
		return err
	}
	h.mu.Lock()
	h.supplies = append(h.supplies, supply{on: h.init != nil})
	h.mu.Unlock()
	return h.lab.startBMC(h, second)
}

// startBMC starts the BMC of one of the host's power supplies.
func (l *Lab) startBMC(h *Host, supply int) error {
	cmd, err := runBMC(h, supply)
	if err != nil {
		return fmt.Errorf("%s: cannot start its power switch: %v", h.Name, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.daemons = append(l.daemons, cmd)
	return nil
}

func runBMC(h *Host, supply int) (*exec.Cmd, error) {
	dir := filepath.Join(powerDir, fmt.Sprintf("%s-%d", h.Name, supply))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	config, commands := filepath.Join(dir, "lan.conf"), filepath.Join(dir, "emu")
	if err := os.WriteFile(config, []byte(bmcConfig(h, supply, chassisProgram)), 0o600); err != nil {
		return nil, err
	}
	if err := os.WriteFile(commands, []byte(bmcCommands), 0o600); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(h.lab.Logs, fmt.Sprintf("%s-power%d.log", h.Name, supply)))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command("ipmi_sim", "-n", "-c", config, "-f", commands, "-s", dir)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd, cmd.Start()
}

func (l *Lab) servePower() {
	for {
		conn, err := l.power.Accept()
		if err != nil {
			return // closed
		}
		l.wg.Go(func() {
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
			line, err := bufio.NewReader(conn).ReadString('\n')
			if err != nil || strings.TrimSpace(line) == "" {
				return
			}
			e := l.chassis(strings.Fields(line))
			l.record(e)
			fmt.Fprintln(conn, e.Answer)
		})
	}
}

// PowerEvent is one request to a BMC, and its response.
type PowerEvent struct {
	At     time.Time // when it was answered
	Host   string    // the host that the BMC belongs to
	Supply int       // from 1
	Asked  string    // get power, set power 0, set power 1
	Answer string    // power:0, power:1, or an error message
}

func (l *Lab) record(e PowerEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.powerEvents = append(l.powerEvents, e)
}

// PowerEvents returns the requests to all BMCs after since, in order.
func (l *Lab) PowerEvents(since time.Time) []PowerEvent {
	l.mu.Lock()
	defer l.mu.Unlock()
	var events []PowerEvent
	for _, e := range l.powerEvents {
		if e.At.After(since) {
			events = append(events, e)
		}
	}
	return events
}

// chassis handles a request from a BMC's chassis program, such as `host1 1 get power` or
// `host1 1 set power 0`. The BMC reports a failure if the response does not match the request.
func (l *Lab) chassis(words []string) PowerEvent {
	e := PowerEvent{Answer: "unknown"}
	if len(words) > 2 {
		e.Host, e.Asked = words[0], strings.Join(words[2:], " ")
		e.Supply, _ = strconv.Atoi(words[1])
		e.Answer = l.Host(e.Host).switched(e.Supply, e.Asked)
	}
	e.At = time.Now()
	return e
}

// note writes a boot error to the host's log directory.
func (l *Lab) note(h *Host, err error) {
	f, ferr := os.OpenFile(filepath.Join(h.Logs(), "boot.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if ferr != nil {
		return
	}
	defer f.Close()
	fmt.Fprintln(f, err)
}

// awaitPower waits until the host is on.
func (h *Host) awaitPower(ctx context.Context, limit time.Duration) {
	for deadline := time.Now().Add(limit); !h.On() && ctx.Err() == nil && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
	}
}
