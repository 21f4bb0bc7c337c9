package lab

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Switch is how a host's power switches do their work. The zero Switch is sound;
// whatever else is set, the host keeps the power that it has.
type Switch struct {
	Mute bool  // it answers nothing of use
	Lies bool  // it reports success, and does nothing
	Cuts *Host // it was wired to this host by mistake; nil: to its own

	OnDelay time.Duration // from the request to switch on until the host has power
}

// supply is one of a host's power supplies, or what its switch claims of it.
type supply struct {
	on        bool
	commanded bool // what a switch that lies was told last
}

// SetSwitch changes how the host's power switches work from now on.
func (h *Host) SetSwitch(s Switch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wiring = s
	for i := range h.supplies {
		h.supplies[i].commanded = h.init != nil && h.supplies[i].on
	}
}

// switched does what a switch of the host is told: get power, set power 0, set
// power 1. It answers power:0 or power:1, or why not.
//
// Off returns when nothing of a host is left that is dark now. On returns at
// once, with power; the boot continues by itself, as on real hardware.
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

// setSupplies switches all of them. The caller holds mu.
func (h *Host) setSupplies(on bool) {
	for i := range h.supplies {
		h.supplies[i].on = on
	}
}

// unsupply switches a supply off; with the last one the host goes dark.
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

// supply switches a supply on; with the first one the host boots.
func (h *Host) supply(number int) {
	h.mu.Lock()
	h.supplies[number-1].on = true
	h.mu.Unlock()
	l := h.lab
	l.wg.Go(func() {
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

// AnswerOnly has the host's power switches answer only one host from now on,
// through its boots; nil: all hosts again.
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
