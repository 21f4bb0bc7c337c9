package lab

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Switch injects faults into a host's BMCs. The zero Switch works correctly. With Mute, Lies
// or Cuts, the BMCs do not change the host's own power.
type Switch struct {
	Mute bool  // every request fails
	Lies bool  // requests report success and have no effect
	Cuts *Host // the BMC is miswired to this host; nil means its own host

	OnDelay time.Duration // delay between a power-on request and the power-on
}

// supply is the actual and the reported state of one power supply.
type supply struct {
	on        bool
	commanded bool // the state that a lying BMC reports: the last one requested
}

// SetSwitch sets the behavior of the host's BMCs.
func (h *Host) SetSwitch(s Switch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wiring = s
	for i := range h.supplies {
		h.supplies[i].commanded = h.init != nil && h.supplies[i].on
	}
}

// switched executes a request to one of the host's BMCs: get power, set power 0 or set power
// 1. It returns power:0, power:1 or an error message.
//
// If a power-off cuts the last supply, it returns when no process of the host is left. A
// power-on returns at once, and the boot continues in the background, as on real hardware.
func (h *Host) switched(number int, asked string) string {
	h.mu.Lock()
	wiring := h.wiring
	known := number > 0 && number <= len(h.supplies)
	var s supply
	if known {
		if wiring.Lies && strings.HasPrefix(asked, "set") {
			h.supplies[number-1].commanded = asked == "set power 1"
		}
		s = h.supplies[number-1]
	}
	h.mu.Unlock()
	switch {
	case wiring.Mute:
		return "out of order"
	case !known:
		return "unknown"
	case wiring.Lies && s.commanded:
		return "power:1"
	case wiring.Lies:
		return "power:0"
	case wiring.Cuts != nil:
		h, number = wiring.Cuts, 1
	}
	switch asked {
	case "get power":
		if h.supplied(number) {
			return "power:1"
		}
		return "power:0"
	case "set power 0":
		if err := h.unsupply(number); err != nil {
			return err.Error()
		}
		return "power:0"
	case "set power 1":
		h.supplyAfter(wiring.OnDelay, number)
		return "power:1"
	}
	return "unknown"
}

// supplied reports whether the host is on and has power from that supply.
func (h *Host) supplied(number int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.init != nil && h.supplies[number-1].on
}

// powered reports whether any supply has power. The caller holds mu.
func (h *Host) powered() bool {
	return slices.ContainsFunc(h.supplies, func(s supply) bool { return s.on })
}

// setSupplies switches all power supplies on or off. The caller holds mu.
func (h *Host) setSupplies(on bool) {
	for i := range h.supplies {
		h.supplies[i].on = on
	}
}

// unsupply switches a supply off. The host loses power with its last supply.
func (h *Host) unsupply(number int) error {
	h.mu.Lock()
	h.supplies[number-1].on = false
	dark := !h.powered()
	h.mu.Unlock()
	if dark {
		return h.PowerOff()
	}
	return nil
}

// supply switches a supply on. The host boots if it had no power.
func (h *Host) supply(number int) {
	h.mu.Lock()
	h.supplies[number-1].on = true
	h.mu.Unlock()
	l := h.lab
	l.wg.Go(func() {
		h.boot.Lock()
		defer h.boot.Unlock()
		if err := h.powerOn(l.ctx, firmware); err != nil {
			l.note(h, err)
		}
	})
	h.awaitPower(l.ctx, 5*time.Second)
}

// supplyAfter is supply, but returns at once if there is a delay.
func (h *Host) supplyAfter(delay time.Duration, number int) {
	if delay == 0 {
		h.supply(number)
		return
	}
	h.lab.wg.Go(func() {
		select {
		case <-h.lab.ctx.Done():
		case <-time.After(delay):
			h.supply(number)
		}
	})
}

// AnswerOnly makes the host's BMCs respond only to the given host. The restriction persists
// across boots. A nil host removes it.
func (h *Host) AnswerOnly(ctx context.Context, only *Host) error {
	table := "table inet switch-" + h.Name
	rules := table + "\ndelete " + table + "\n"
	if only != nil {
		rules += fmt.Sprintf("%s {\n chain input {\n  type filter hook input priority 0\n  ip daddr { %s, %s } ip saddr != %s drop\n }\n}\n",
			table, h.SupplyAddress(1), h.SupplyAddress(2), only.Address(Public))
	}
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot set whom the switch of %s hears: %v: %s", h.Name, err, strings.TrimSpace(string(out)))
	}
	return nil
}
