package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// resolveNames lets a user on a terminal name a VM without its type, and a node by its short form. It says what
// does not exist, and what is ignored. Scripts get the behaviour of RHCS.
func (c *command) resolveNames(st cluster.Status, in *invocation) {
	if !getopt.IsTerminal(c.stdout) || c.compat.release != cluster.Release318 {
		return
	}
	if in.operand != "" {
		getopt.Hint(c.stderr, "Ignored %s; select a service with -s, or a node with -m.", in.operand)
	}
	if in.service != nil {
		if in.service = new(st.FindService(in.typed)); st.Quorate && st.Service(*in.service).Name == "" {
			getopt.Hint(c.stderr, "There is no service or VM %q.", in.typed)
		}
	}
	if in.member != nil && !slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Name == *in.member }) {
		if m, err := st.FindHost(*in.member); err == nil {
			in.member = &m.Name
		} else {
			getopt.Hint(c.stderr, "clustat: %v", err)
		}
	}
}

// explain returns what follows the table on a terminal: the alarms, and then what is no fault.
func (c *command) explain(f alarm.Facts, opts options) string {
	st := f.Status
	text := alarmList(c.withReport(f), opts, openTerminal(c.stderr).columns) + waitHint(st, opts) + c.offHint(st, opts) + planHint(st)
	if text == "" {
		return ""
	}
	return "\n" + text
}

// planHint returns a line for each of a planned stop, a rolling reboot and the balancer's advice.
func planHint(st cluster.Status) (hint string) {
	if st.Manager.Stopping {
		hint = "Notice: " + cluster.StoppingNotice + ".\n"
	}
	if text := st.Reboot.Notice(); text != "" && st.Reboot.Incident == nil { // a stopped plan has an alarm
		hint += text + ".\n"
	}
	if text := st.Balance.Notice(); text != "" {
		hint += text + ".\n"
	}
	return hint
}

// waitHint returns a line for each selected service that waits in the start order.
func waitHint(st cluster.Status, opts options) string {
	var waits []string
	for _, s := range st.Services {
		if s.Incident == nil && len(s.WaitsFor) > 0 && opts.selects(s.Name) {
			waits = append(waits, s.Name+" "+cluster.WaitText(s.WaitsFor)+".\n")
		}
	}
	if more := len(waits) - maxAlike; more > 1 {
		waits = append(waits[:maxAlike], fmt.Sprintf("%d more services wait; see clustat --json.\n", more))
	}
	return strings.Join(waits, "")
}

func (opts options) selects(service string) bool {
	return opts.member == nil && (opts.service == nil || *opts.service == service)
}

// offHint says why the selected services without an incident are not running, the latest first.
func (c *command) offHint(st cluster.Status, opts options) (hint string) {
	const shown = 5
	off := slices.DeleteFunc(slices.Clone(st.Services), func(s cluster.Service) bool {
		isOff := s.State == cluster.Disabled || s.State == cluster.Stopped
		return !isOff || s.Incident != nil || len(s.WaitsFor) > 0 || !opts.selects(s.Name)
	})
	if len(off) == 0 || !st.Quorate {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	past, _ := wire.New("").History(ctx, "") // without it, fewer causes are known
	slices.SortStableFunc(off, func(a, b cluster.Service) int { return cmp.Compare(b.LastTransition, a.LastTransition) })
	for _, s := range off[:min(len(off), shown)] {
		if why := whyOff(s, past); why != "" {
			hint += fmt.Sprintf("%s is %s: %s. To start it, run clusvcadm -e %s\n", s.Name, s.State, why, cluster.ShellWord(s.Name))
		}
	}
	if len(off) > shown && hint != "" {
		hint += "clustat -s SERVICE shows why another service is not running.\n"
	}
	return hint
}

// whyOff returns the cause of a service's latest stop, or "" if that is unknown.
func whyOff(s cluster.Service, past []cluster.Entry) string {
	for _, e := range slices.Backward(past) {
		requested := slices.Contains([]cluster.Verb{cluster.Disable, cluster.Stop, cluster.ForceOff}, cluster.Verb(e.What))
		switch at := time.UnixMilli(e.Ended).Format("Jan _2 15:04"); {
		case e.Service != s.Name || e.To != 0:
		case requested && e.By != "" && (e.Result == cluster.Success || e.Result == cluster.Warning):
			return fmt.Sprintf("%s has requested that (%s)", e.By, at)
		case e.By == "" && e.From != 0 && e.Reason != "" && e.What.Effect() != cluster.Remarks:
			return fmt.Sprintf("%s (%s)", e.Reason, at)
		}
	}
	if s.Manual {
		return "its autostart is 0"
	}
	return ""
}
