package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestQuorumDisk(t *testing.T) {
	const disk = `<quorumd label="q"/>`
	for _, c := range []struct{ elements, node, want, fault string }{
		{disk, "", "votes 1, 1s/4s, up 2, master 3, poll 10s, score 1 []", ""},
		{`<totem token="3000"/>` + disk, "", "300ms/1.2s", ""},
		{`<totem token="21000"/><quorumd device="/dev/q"><heuristic program="a"/><heuristic program="b" score="3" interval="4"/></quorumd>`, "",
			"1s/10s, up 3, master 5, poll 21s, score 3 [{a 1 2s 4} {b 3 4s 2}]", ""},
		{`<cman quorum_dev_poll="50000" expected_votes="5"/>` + disk, `nodeid="3"`, "votes 2, 1s/4s, up 2, master 3, poll 50s", ""},
		{`<cman two_node="1" expected_votes="1"/>` + disk, "", "two_node false, expected 0, votes 1", "two_node applies only until"},
		{`<cman two_node="1"/><fencedevices><fencedevice name="w" agent="fence_watchdog"/></fencedevices>` + disk, "", "two_node false", "two_node is ignored"},
		{`<cman expected_votes="2"/>` + disk, "", "expected 0", "expected_votes 2 is ignored"},
		{`<cman expected_votes="4"/>` + disk, "", "expected 4", "quorum needs 3 votes"},
		{`<quorumd label="q" votes="2"/>`, "", "votes 2", "losing the disk stops the cluster"},
		{disk, `nodeid="3" votes="2"`, "votes 2", "needs the votes attribute"},
		{`<quorumd label="q" interval="2" tko="10"/>`, "", "2s/20s", "interval times tko is 20s"},
		{`<quorumd label="q" interval="5" tko="3"/>`, "", "2.5s/15s", "interval 5s is too long"},
		{`<quorumd label="q" tko="x"/>`, "", "1s/4s", `tko "x" is ignored`},
		{`<quorumd label="q" min_score="2"><heuristic program="a"/></quorumd>`, "", "score 2", "never votes"},
		{`<quorumd label="q" min_score="3"/>`, "", "score 1", "min_score 3 is ignored"},
		{`<quorumd label="q" master_wins="1"><heuristic program="a"/></quorumd>`, "", "[{a 1 1s 3}]", "master_wins is ignored"},
		{`<quorumd/>`, "", "none", "empty quorumd"},
		{`<quorumd votes="1"/>`, "", "refused", "neither label nor device"},
		{disk, `nodeid="17"`, "refused", "nodeid 17"},
	} {
		if c.node != "" {
			c.node = `<clusternode name="c" ` + c.node + `/>`
		}
		d, err := Parse("c", []byte(`<cluster name="a" config_version="1">`+c.elements+
			`<clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/>`+c.node+`</clusternodes></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		config, faults := d.Config()
		got, messages := "none", ""
		if q := config.QuorumDisk; !faults.Pushable() {
			got = "refused"
		} else if q != nil {
			got = fmt.Sprintf("two_node %v, expected %d, votes %d, %v/%v, up %d, master %d, poll %v, score %d %v",
				config.TwoNode, config.ExpectedVotes, q.Votes, q.Interval, q.Timeout, q.TKOUp, q.MasterWait, q.VoteTimeout, q.MinScore, q.Heuristics)
		}
		for _, f := range faults {
			if !strings.Contains(f.Message, "fence method") {
				messages += f.Message + "\n"
			}
		}
		if !strings.Contains(got, c.want) || !strings.Contains(messages, c.fault) || c.fault == "" && messages != "" || len(faults.Errors()) > 0 {
			t.Errorf("%s %s:\ngot  %s\n%swant %s\n%s", c.elements, c.node, got, messages, c.want, c.fault)
		}
	}
}
