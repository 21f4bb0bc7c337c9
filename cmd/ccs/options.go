package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/sys/getopt"
)

// request is the parsed command line. All actions share the operands.
type request struct {
	asked      map[string]string // maps an option's long name to its last argument
	operands   []string
	overridden getopt.Slip
}

func (q request) has(option string) bool {
	_, ok := q.asked[option]
	return ok
}

// action is a command-line option that performs an operation, such as --addnode, unlike a modifier such as -f.
type action struct {
	name string
	arg  bool
	do   func(c *command, ctx context.Context, arg string) error
}

func (a action) onlyPrints() bool {
	return strings.HasPrefix(a.name, "ls") || strings.HasPrefix(a.name, "get") || slices.Contains([]string{"listdomains", "checkconf", "status"}, a.name)
}

// actions lists the actions in execution order. The order on the command line does not matter
// (docs/dev/rhcs/ccs.md, "Invocation").
var actions = []action{
	{"getconf", false, (*command).getconf},
	{"setconf", false, (*command).setconf},
	{"checkconf", false, (*command).checkconf},
	{"status", false, (*command).status},
	{"stop", false, (*command).stop},
	{"start", false, (*command).start},
	{"startall", false, (*command).startall},
	{"stopall", false, (*command).stopall},
	{"lsnodes", false, shows(listNodes)},
	{"lsservices", false, shows(listServices)},
	{"listdomains", false, shows(listDomainNames)},
	{"addnode", true, changes(addNode)},
	{"rmnode", true, changes(removeNode)},
	{"getversion", false, (*command).getversion},
	{"setversion", true, (*command).setversion},
	{"incversion", false, (*command).incversion},
	{"createcluster", true, (*command).createcluster},
	{"addmethod", true, changes(addMethod)},
	{"rmmethod", true, changes(removeMethod)},
	{"addfencedev", true, changes(addFenceDevice)},
	{"rmfencedev", true, changes(removeFenceDevice)},
	{"addfenceinst", true, (*command).addFenceInstance},
	{"rmfenceinst", true, changes(removeFenceInstance)},
	{"addunfenceinst", true, changes(addUnfenceInstance)},
	{"rmunfenceinst", true, changes(removeUnfenceInstance)},
	{"addalt", true, changes(addAltName)},
	{"rmalt", true, changes(removeAltName)},
	{"lsfencedev", false, shows(listFenceDevices)},
	{"lsfenceinst", false, shows(listFenceInstances)},
	{"lsfailoverdomain", false, shows(listDomains)},
	{"addfailoverdomain", true, changes(addDomain)},
	{"rmfailoverdomain", true, changes(removeDomain)},
	{"addfailoverdomainnode", true, changes(addDomainNode)},
	{"rmfailoverdomainnode", true, changes(removeDomainNode)},
	{"addservice", true, changes(addService)},
	{"rmservice", true, changes(removeService)},
	{"addsubservice", true, changes(addSubservice)},
	{"rmsubservice", true, changes(removeSubservice)},
	{"addresource", true, changes(addResource)},
	{"rmresource", true, changes(removeResource)},
	{"addaction", true, changes(addAction)},
	{"rmaction", true, changes(removeAction)},
	{"addvm", true, changes(addVM)},
	{"rmvm", true, changes(removeVM)},
	{"lsserviceopts", false, (*command).listServiceOptions},
	{"lsresourceopts", false, (*command).listServiceOptions},
	{"lsfenceopts", false, (*command).listFenceOptions},
	{"lsquorum", false, shows(listQuorum)},
	{"setquorumd", false, replaces("quorumd")},
	{"addheuristic", false, changes(addHeuristic)},
	{"rmheuristic", false, changes(removeHeuristic)},
	{"lsmisc", false, shows(listMisc)},
	{"settotem", false, replaces("totem")},
	{"setuidgid", false, changes(addUser)},
	{"rmuidgid", false, changes(removeUser)},
	{"setrm", false, replaces("rm")},
	{"setcman", false, replaces("cman")},
	{"setdlm", false, replaces("dlm")},
	{"setfencedaemon", false, replaces("fence_daemon")},
	{"setlogging", false, replaces("logging")},
	{"addlogging", false, changes(addLogging)},
	{"rmlogging", false, changes(removeLogging)},
	{"setmulticast", false, changes(replaceAddress("multicast"))},
	{"setaltmulticast", false, changes(replaceAddress("altmulticast"))},
	{"exp", true, changes(addElement)},
	{"exprm", true, changes(removeElement)},
	{"getschema", false, (*command).getschema},
	{"sync", false, (*command).sync},
	// The following actions are not in RHCS. Their names were chosen so that no abbreviation of an RHCS
	// option becomes ambiguous.
	{"releasevm", true, (*command).releaseVM},
	{"retirenode", true, (*command).retireNode},
	{"savecluster", true, (*command).saveCluster},
	{"restorecluster", true, (*command).restoreCluster},
	{"setup", true, (*command).setup},
	{"joinnode", true, (*command).joinNode},
	{"change", true, (*command).changeObject},
	{"setwitness", false, (*command).setWitness},
	{"addbmc", true, (*command).addBMCs},
	{"addmirror", true, (*command).addMirror},
	{"prefer", true, (*command).prefer},
	{"setmail", true, (*command).setMail},
}

// newerActions and newerModifiers came after release 0.4. They make no earlier abbreviation ambiguous.
var (
	newerActions   = []string{"setup", "joinnode", "change", "setwitness", "addbmc", "addmirror", "prefer", "setmail"}
	newerModifiers = []string{"bmc-user", "password-file", "dry-run"}
)

// checkNewer refuses a newer option beside an action that would ignore it. Ignoring --dry-run would do harm.
func (q request) checkNewer() error {
	asked := slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return !q.has(a.name) })
	alone := len(asked) == 1 && slices.Contains(newerActions, asked[0].name)
	for _, name := range slices.Concat(newerActions, newerModifiers) {
		if q.has(name) && !alone {
			return fmt.Errorf("--%s needs exactly one action: --setup, --joinnode, --change, --setwitness, --addbmc, --addmirror, --prefer or --setmail", name)
		}
	}
	addsNodes := q.has("setup") || q.has("joinnode")
	switch {
	case q.has("no-bmc") && !addsNodes:
		return errors.New("--no-bmc needs --setup or --joinnode")
	case q.has("second-link") && !addsNodes:
		return errors.New("--second-link needs --setup or --joinnode; for a running cluster, use --addalt")
	case q.has("redfish") && !addsNodes && !q.has("addbmc"):
		return errors.New("--redfish needs --setup, --joinnode or --addbmc")
	case q.has("ssl-insecure") && !q.has("redfish"):
		return errors.New("--ssl-insecure needs --redfish")
	}
	place, given := q.asked["witness"]
	if !given {
		return nil
	}
	if len(asked) != 1 || !slices.Contains([]string{"setup", "joinnode", "retirenode", "restorecluster"}, asked[0].name) {
		return errors.New("--witness needs --setup, --joinnode, --retirenode or --restorecluster; for a running cluster, use --setwitness")
	}
	return checkPlace(place)
}

// operands gives the minimum and maximum number of operands for the actions that check it. Any other
// number is a usage error.
var operands = map[string]struct{ least, most int }{
	"addmethod": {1, 1}, "rmmethod": {1, 1},
	"addfenceinst": {2, many}, "rmfenceinst": {2, many},
	"addunfenceinst": {1, many}, "rmunfenceinst": {1, many},
	"addalt":                {1, many},
	"addfailoverdomainnode": {1, many}, "rmfailoverdomainnode": {1, 1},
	"addsubservice": {1, many}, "rmsubservice": {1, 1},
}

const many = 1 << 30

// misuses reports whether the action is given too few operands, or too many.
func (q request) misuses(action string) bool {
	takes, limited := operands[action]
	return limited && (len(q.operands) < takes.least || len(q.operands) > takes.most)
}

// modifiers lists the options that only affect how the actions run, such as --file and --host.
var modifiers = []getopt.Long{
	{Name: "help"}, {Name: "host", Arg: true}, {Name: "usealt"}, {Name: "file", Arg: true}, {Name: "ignore"}, {Name: "password", Arg: true},
	{Name: "activate"}, {Name: "backup"}, {Name: "debug"}, {Name: "nodeid", Arg: true}, {Name: "votes", Arg: true},
	{Name: "noenable"}, {Name: "nodisable"}, {Name: "nounfence"},
	{Name: "bmc-user", Arg: true, Newer: true}, {Name: "password-file", Arg: true, Newer: true}, {Name: "dry-run", Newer: true},
	{Name: "witness", Arg: true, Newer: true}, {Name: "no-bmc", Newer: true}, {Name: "redfish", Newer: true}, {Name: "ssl-insecure", Newer: true},
	{Name: "second-link", Optional: true, Newer: true},
}

// letters maps each short option to its long name.
var letters = map[byte]string{'h': "host", 'f': "file", 'p': "password", 'i': "ignore", 'd': "debug", 'b': "backup", 's': "setconf"}

// read parses the command line (docs/dev/rhcs/ccs.md, "Invocation").
func (c *command) read(args []string) error {
	longs := modifiers
	for _, a := range actions {
		longs = append(longs, getopt.Long{Name: a.name, Arg: a.arg, Newer: slices.Contains(newerActions, a.name)})
	}
	const spec = "h:f:p:idbs"
	c.q = request{asked: map[string]string{}, overridden: getopt.Overridden(getopt.ParseLong(args, spec, longs), "")}
	previous := ""
	for opt, err := range getopt.ParseLong(args, spec, longs) {
		if err != nil {
			return misused
		}
		name := opt.Long
		if name == "" && opt.Letter == 0 && previous == "second-link" && networkLike.MatchString(opt.Arg) {
			name = previous
		}
		previous = opt.Long
		if opt.Letter != 0 {
			name = letters[opt.Letter]
		}
		if name == "" {
			c.q.operands = append(c.q.operands, opt.Arg)
			continue
		}
		c.q.asked[name] = opt.Arg
		if name == "help" || opt.Arg == "--help" {
			c.q.asked["help"] = ""
		}
	}
	if c.q.has("help") {
		return &refusal{0, c.help()}
	}
	return nil
}

// pairs parses operands of the form attribute=value.
func pairs(operands []string) ([]pair, error) {
	var all []pair
	for _, word := range operands {
		key, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, refuse("Invalid option: %s", word)
		}
		all = append(all, pair{key, value})
	}
	return all, nil
}

type pair struct{ key, value string }
