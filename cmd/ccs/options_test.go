package main

import (
	"slices"
	"strings"
	"testing"
)

// options04 lists the long options of release 0.4.
const options04 = `
getconf setconf checkconf status stop start startall stopall lsnodes lsservices listdomains addnode rmnode getversion setversion
incversion createcluster addmethod rmmethod addfencedev rmfencedev addfenceinst rmfenceinst addunfenceinst rmunfenceinst addalt
rmalt lsfencedev lsfenceinst lsfailoverdomain addfailoverdomain rmfailoverdomain addfailoverdomainnode rmfailoverdomainnode
addservice rmservice addsubservice rmsubservice addresource rmresource addaction rmaction addvm rmvm lsserviceopts lsresourceopts
lsfenceopts lsquorum setquorumd addheuristic rmheuristic lsmisc settotem setuidgid rmuidgid setrm setcman setdlm setfencedaemon
setlogging addlogging rmlogging setmulticast setaltmulticast exp exprm getschema sync releasevm retirenode savecluster
restorecluster help host usealt file ignore password activate backup debug nodeid votes noenable nodisable nounfence`

func TestAbbreviationsOfRelease04KeepTheirMeaning(t *testing.T) {
	names, checked := strings.Fields(options04), 0
	for _, name := range names {
		for n := 1; n <= len(name); n++ {
			ambiguous := slices.ContainsFunc(names, func(other string) bool { return other != name && strings.HasPrefix(other, name[:n]) })
			if ambiguous && n < len(name) {
				continue
			}
			c := &command{}
			if err := c.read([]string{"--" + name[:n], "word"}); err == misused || !c.q.has(name) {
				t.Errorf("--%s means %v; want --%s", name[:n], c.q.asked, name)
			}
			checked++
		}
	}
	if checked < 3*len(names) {
		t.Errorf("only %d abbreviations of %d options are checked", checked, len(names))
	}
}
