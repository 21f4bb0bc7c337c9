package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// wordOptions gives the actions of RHCS the names that luci has for them.
var wordOptions = map[string]byte{"start": 'e', "shutdown": 'd', "stop": 's', "restart": 'R', "relocate": 'r', "migrate": 'M',
	"enable": 'e', "disable": 'd', "freeze": 'Z', "unfreeze": 'U'}

// asLetter adds its letter to an option that is one of wordOptions.
func asLetter(opt getopt.Option) getopt.Option {
	opt.Letter = cmp.Or(opt.Letter, wordOptions[opt.Long])
	return opt
}

// spelled returns an option as it was typed.
func spelled(opt getopt.Option) string {
	if opt.Long != "" {
		return strings.TrimSpace("--" + opt.Long + " " + opt.Arg)
	}
	return strings.TrimSpace("-" + string(opt.Letter) + " " + opt.Arg)
}

// longActions are the actions without a letter.
var longActions = []string{"drain", "undrain", "maintenance", "rebalance", "sync", "abort", "console", "reboot", "cancel-reboot",
	"hold", "move-disk", "reset", "force-off", "pause", "resume"}

// findSlip returns the words that the action would ignore. It needs a pass of its own, because -l and -u take effect
// before later words are parsed. A word that contradicts nothing is no slip, because a script that ends with exec
// counts as typed. `isOwner` reports whether a name adds nothing to the place of a service.
func findSlip(args []string, letters string, isOwner func(service, node string) bool) getopt.Slip {
	program := "clusvcadm "
	if dryRun(args, letters) {
		program += "--dry-run "
	}
	var actions, others []getopt.Option
	var operands []string
	for opt, err := range getopt.Parse(args, letters, long...) {
		switch opt = asLetter(opt); {
		case err != nil && len(actions) == 1 && strings.ContainsRune("lu", rune(actions[0].Letter)):
			return getopt.Slip{Words: "an invalid option", Form: program + spelled(actions[0])}
		case err != nil:
			return getopt.Slip{}
		case opt.Letter == 0 && opt.Long == "":
			operands = append(operands, opt.Arg)
		case strings.ContainsRune("edsRrMZUcluS", rune(opt.Letter)) || slices.Contains(longActions, opt.Long):
			actions = append(actions, opt)
		case opt.Letter != 'q' && opt.Long != "dry-run":
			others = append(others, opt)
		}
	}
	actions = slices.CompactFunc(actions, func(a, b getopt.Option) bool { return a == b || a.Long == "reboot" && b.Long == "reboot" })
	switch {
	case len(actions) > 1:
		return getopt.Slip{Words: "one of the actions", Form: program + spelled(actions[0]) + "; " + program + spelled(actions[1])}
	case len(actions) == 0 || actions[0].Letter == 'S':
		return getopt.Slip{}
	}
	others, operands = withoutRedundant(actions[0], others, operands, isOwner)
	return cmp.Or(actionSlip(program, actions[0], others, operands), getopt.Overridden(getopt.Parse(args, letters, long...), "--reboot"))
}

// withoutRedundant removes the words that only repeat what the action does anyway.
func withoutRedundant(action getopt.Option, others []getopt.Option, operands []string, isOwner func(service, node string) bool) ([]getopt.Option, []string) {
	inPlace := strings.ContainsRune("dsRZUc", rune(action.Letter)) || slices.Contains([]string{"reset", "force-off", "pause", "resume"}, action.Long)
	namesOwner := func(word string) bool { return inPlace && isOwner(action.Arg, word) }
	others = slices.CompactFunc(others, func(a, b getopt.Option) bool { return isTarget(a) && isTarget(b) && a.Arg == b.Arg })
	others = slices.DeleteFunc(others, func(opt getopt.Option) bool {
		followsDomain := opt.Letter == 'F' && (inPlace || action.Letter == 'r')
		return followsDomain || isTarget(opt) && namesOwner(opt.Arg)
	})
	return others, slices.DeleteFunc(operands, func(word string) bool { return word == action.Arg || namesOwner(word) })
}

func isTarget(opt getopt.Option) bool { return opt.Letter == 'm' || opt.Letter == 'n' }

// agreesWithOwner returns the function for findSlip. A service that runs nowhere agrees with the local node, on which a
// restart would start it, and with its last owner. Only a typed command asks cmand.
func (c *command) agreesWithOwner(ctx context.Context) func(service, node string) bool {
	return func(service, node string) bool {
		if !getopt.Typed(c.stderr) {
			return false
		}
		st, err := c.client.Status(ctx)
		if err != nil {
			return false
		}
		s := st.Service(st.FindService(service))
		m, err := findHost(st, node)
		idle := s.Owner == 0 && (m.ID == s.LastOwner || m.ID == st.Local)
		return err == nil && (m.ID == s.Owner || idle)
	}
}

func actionSlip(program string, action getopt.Option, others []getopt.Option, operands []string) getopt.Slip {
	form, locks := program+spelled(action), action.Letter == 'l' || action.Letter == 'u'
	takesTarget := strings.ContainsRune("erM", rune(action.Letter))
	var ignored []string
	for _, opt := range others {
		if locks || isTarget(opt) && !takesTarget || opt.Letter == 'F' && action.Letter != 'e' {
			ignored = append(ignored, spelled(opt))
		} else {
			form += " " + spelled(opt)
		}
		takesTarget = takesTarget && !isTarget(opt) // only one
	}
	switch {
	case slices.Contains([]string{"reboot", "cancel-reboot", "hold", "move-disk"}, action.Long):
		return getopt.Slip{} // they check their words themselves
	case locks:
		form += "    # applies to the whole cluster; for one service, use -Z or -U"
	case action.Long == "maintenance":
		form += "    # applies to the whole cluster; for one node, use --drain or --undrain"
	case takesTarget && len(others) == 0 && len(operands) == 1 && !strings.Contains(operands[0], ":"):
		form += " -m " + operands[0] + "    # if that is a node; each service needs its own command"
	}
	return getopt.Surplus(append(operands, ignored...), 0, form)
}

// warnOfOperands tells a script of the names that an action on nodes ignores. The action goes ahead, as in earlier
// releases. RHCS has none of these actions, so its output is not affected.
func (c *command) warnOfOperands(q options, node *string) {
	ignored := slices.DeleteFunc(slices.Clone(q.reboot.nodes), func(word string) bool { return node != nil && word == *node })
	const onlyOne = "Each node needs its own command."
	why := map[cluster.Verb]string{
		cluster.MaintenanceOn:  "Maintenance mode turns failover off for the whole cluster. For one node, use --drain.",
		cluster.MaintenanceOff: "Maintenance mode ends for the whole cluster. For one node, use --undrain.",
		cluster.Rebalance:      "A rebalance applies to the whole cluster.",
		cluster.Drain:          onlyOne,
		cluster.Undrain:        onlyOne,
	}[q.verb]
	if len(ignored) > 0 && why != "" {
		fmt.Fprintf(c.stderr, "Warning: ignoring %s. %s\n", getopt.Surplus(ignored, 0, "").Words, why)
	}
}

// missingDash returns the slip of a long option with one dash, or of a first word without any.
func missingDash(args []string) getopt.Slip {
	for i, word := range args {
		name, dashed := strings.CutPrefix(word, "-")
		if word == "--" {
			break
		}
		if isLong := slices.ContainsFunc(long, func(l string) bool { return strings.TrimRight(l, ":") == name }); isLong && (dashed || i == 0) {
			return getopt.Slip{Words: word, Form: "clusvcadm " + strings.Join(slices.Concat(args[:i], []string{"--" + name}, args[i+1:]), " ")}
		}
	}
	return getopt.Slip{}
}
