package main

import "testing"

func TestSetupRefusesForeignBMCs(t *testing.T) {
	const line = "--setup a --bmc-user fence --password-file - --dry-run "
	r := newRack(t, map[string]string{})
	r.guids = map[string]string{"n1": "1", "b1": "1", "n2": "2", "b2": "2", "b3": "3"}
	r.want(1, line+"-i n1=b2 n2=b1", "n1: its BMC b2 belongs to n2", "n2: its BMC b1 belongs to n1")
	r.want(1, line+"n1=b1 n2=b3", "belongs to another machine", "add -i")
	r.want(0, line+"n1=b1 n2=b2 n3=b3", "address is right for n3;", "fence_check --prove")
}

func TestChangeIsTestedFirst(t *testing.T) {
	r := newPair(t)
	r.tried.Problems = []string{"the BMC rejects the password"}
	r.want(1, "--change bmc2 password=x", "rejects the password", "add -i", "use --password-file")
	r.wantSteps()
	r.want(0, "-i --change bmc2 password=x", "warning: the BMC rejects", "Activated")
	r.terminal = true
	r.want(0, "--addvm vm:db --activate", "this adds vm:vm:db", "ccs --addvm db")
}

func TestActionsOnAllNodesNeedNodes(t *testing.T) {
	r := newRack(t, map[string]string{"n2/cluster.conf": `<cluster name="a" config_version="1"><clusternodes/></cluster>`})
	for _, action := range []string{"--startall", "--stopall", "--checkconf", "--sync", "--sync --activate"} {
		r.want(1, action, "has no /etc/cluster/cluster.conf")
		r.want(0, "-i -h n2 "+action, "lists no node")
	}
}
