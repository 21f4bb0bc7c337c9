package fencewait

import (
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

const s = time.Second

// config has a token of 3 s. A node therefore gets 36 s to rejoin with outage_timeout, and 16 s without.
func config(fail, join, outage time.Duration) *conf.Config {
	c := &conf.Config{OutageTimeout: outage}
	c.Totem.Token = 3 * s
	c.FenceDaemon.PostFailDelay, c.FenceDaemon.PostJoinDelay, c.FenceDaemon.OverrideTime = fail, join, 3*s
	return c
}

func TestNext(t *testing.T) {
	rhcs, patient, setup, pair, twoNode := config(0, 6*s, 0), config(5*s, 300*s, 0), config(0, 300*s, 180*s), config(0, 300*s, 180*s), config(0, 300*s, 0)
	pair.QuorumDisk, twoNode.TwoNode = &conf.QuorumDisk{Witness: true, Votes: 1}, true
	unreached, watchdogOnly := Marks{Unreached: true}, Marks{WatchdogOnly: true}
	covered := map[Trigger]bool{}
	for _, c := range []struct {
		name    string
		trigger Trigger
		facts   Facts
		want    Plan
	}{
		{"the defaults of RHCS", Lost, Facts{Conf: rhcs, SeenToFail: true}, Plan{Step: FenceNow}},
		{"post_fail_delay", Lost, Facts{Conf: patient, SeenToFail: true}, Plan{Step: FenceLater, After: 5 * s}},
		{"the loser of a split", Lost, Facts{Conf: twoNode, SeenToFail: true, HeadStart: 15 * s}, Plan{Step: FenceLater, After: 15 * s}},
		{"post_join_delay limits the time to rejoin", LostAtJoin, Facts{Conf: rhcs, SeenToFail: true}, Plan{Step: FenceLater, After: 6 * s}},
		{"a long delay asks once", LostAtJoin, Facts{Conf: patient, SeenToFail: true}, Plan{Step: FenceLater, After: 16 * s, AskOnce: true}},
		{"a stall without outage_timeout", LostAtStall, Facts{Conf: rhcs, SeenToFail: true}, Plan{Step: FenceNow}},
		{"a stall of a pair", LostAtStall, Facts{Conf: pair, SeenToFail: true}, Plan{Step: AskNow, Marks: unreached}},
		{"DLM does not wait", HoldsLocks, Facts{Conf: patient}, Plan{Step: FenceNow}},
		{"a booting node", Absent, Facts{Conf: setup, AtStartup: true, Majority: true}, Plan{Step: FenceLater, After: 300 * s}},
		{"a node that was seen to fail", Absent, Facts{Conf: setup, AtStartup: true, Majority: true, SeenToFail: true}, Plan{Step: FenceLater, After: 36 * s, AskOnce: true}},
		{"the wait for the witness counts", Absent, Facts{Conf: pair, AtStartup: true, SinceJoin: 100 * s}, Plan{Step: FenceLater, After: 200 * s}},
		{"the watchdog is sooner", Absent, Facts{Conf: pair, AtStartup: true, SelfFence: 200 * s}, Plan{Step: FenceLater, After: 36 * s, Marks: watchdogOnly}},
		{"a peer that may run the cluster", Absent, Facts{Conf: twoNode, AtStartup: true, Suspected: true}, Plan{Step: AskLater, After: 300 * s}},
		{"the delay restarts", OtherRejoined, Facts{Conf: patient, Untried: true}, Plan{Step: FenceLater, After: 16 * s}},
		{"the delay restarts at startup", OtherRejoined, Facts{Conf: patient, Untried: true, AtStartup: true}, Plan{Step: FenceLater, After: 300 * s}},
		{"the delay does not restart forever", OtherRejoined, Facts{Conf: patient, Untried: true, SinceLoss: 306 * s}, Plan{}},
		{"a retry is not delayed", OtherRejoined, Facts{Conf: patient}, Plan{}},
		{"override_time", RoundFailed, Facts{Conf: setup, SeenToFail: true, Majority: true}, Plan{Step: FenceLater, After: 3 * s}},
		{"a pair may be cut off itself", RoundFailed, Facts{Conf: pair, SeenToFail: true}, Plan{Step: AskLater, After: 3 * s, Marks: unreached}},
		{"the outage may last", InquiryDue, Facts{Conf: pair, SeenToFail: true, SinceLoss: 209 * s, Marks: unreached}, Plan{Marks: unreached}},
		{"the watchdog takes over", InquiryDue, Facts{Conf: pair, SeenToFail: true, SinceLoss: 180 * s, SelfFence: 200 * s, Marks: unreached}, Plan{Step: FenceLater, Marks: watchdogOnly}},
		{"its corosync is back", InquiryDue, Facts{Conf: pair, SeenToFail: true, Online: true, Marks: unreached}, Plan{Step: FenceLater, After: 36 * s}},
		{"an inquiry at startup", InquiryDue, Facts{Conf: pair, AtStartup: true}, Plan{}},
		{"off ends an outage", FoundOff, Facts{Conf: pair, SeenToFail: true, Marks: unreached}, Plan{Step: FenceLater}},
		{"off leaves post_fail_delay", FoundOff, Facts{Conf: patient, SeenToFail: true, Untried: true}, Plan{Step: FenceLater, After: 5 * s}},
		{"a late answer", FoundOff, Facts{Conf: patient, SeenToFail: true}, Plan{}},
		{"the network is back", DeviceAnswers, Facts{Conf: pair, SeenToFail: true, Marks: unreached}, Plan{Step: FenceLater, After: 36 * s}},
		{"a node with power gets longer", DeviceAnswers, Facts{Conf: patient, SeenToFail: true, Untried: true}, Plan{Step: FenceLater, After: 36 * s}},
		{"the node is back", NodeAnswers, Facts{Conf: pair, SeenToFail: true, Marks: unreached}, Plan{Step: FenceLater, After: 36 * s}},
		{"nothing to reconsider", Reconsidered, Facts{Conf: patient, SeenToFail: true, Untried: true}, Plan{}},
		{"no grace to end", Blocks, Facts{Conf: patient, SeenToFail: true, Untried: true}, Plan{}},
		{"silence", NoAnswer, Facts{Conf: pair, SeenToFail: true, Marks: unreached}, Plan{Marks: unreached}},
	} {
		covered[c.trigger] = true
		if got := c.facts.next(c.trigger); got != c.want {
			t.Errorf("%s:\n got %+v\nwant %+v", c.name, got, c.want)
		}
	}
	for trigger := range NoAnswer + 1 {
		if !covered[trigger] {
			t.Errorf("trigger %d has no case", trigger)
		}
	}
}

func TestWait(t *testing.T) {
	patient, setup, pair := config(5*s, 300*s, 0), config(0, 300*s, 180*s), config(0, 300*s, 180*s)
	pair.QuorumDisk = &conf.QuorumDisk{Witness: true, Votes: 1}
	for _, c := range []struct {
		name    string
		trigger Trigger
		facts   Facts
		want    Wait
	}{
		{"no delay", HoldsLocks, Facts{Conf: setup}, Wait{}},
		{"a retry shows the failure instead", RoundFailed, Facts{Conf: patient}, Wait{}},
		{"a suspected node may never be fenced", Absent, Facts{Conf: patient, AtStartup: true, Suspected: true}, Wait{}},
		{"post_fail_delay", Lost, Facts{Conf: patient, SeenToFail: true}, Wait{Cause: MayRejoin, For: 5 * s}},
		{"an answer can extend it", LostAtJoin, Facts{Conf: patient, SeenToFail: true}, Wait{Cause: MayRejoin, For: (16 + 36) * s}},
		{"post_join_delay", Absent, Facts{Conf: setup, AtStartup: true, SelfFence: 200 * s}, Wait{Cause: MayBeBooting, For: 300 * s}},
		{"the watchdog follows", Absent, Facts{Conf: pair, AtStartup: true, SelfFence: 200 * s}, Wait{Cause: MayBeRunning, For: 36 * s, AfterLoss: 200 * s}},
		{"the watchdog is the only method", Lost, Facts{Conf: patient, SelfFence: 40 * s, WatchdogFirst: true}, Wait{Cause: MayBeRunning, For: 5 * s, AfterLoss: 40 * s}},
		{"the device can answer last", LostAtStall, Facts{Conf: pair, SeenToFail: true, SelfFence: 200 * s}, Wait{Cause: Unanswered, AfterLoss: (180 + 10 + 36) * s}},
	} {
		got := Next(c.trigger, c.facts).Wait
		if unworded := got.Cause != "" && got.Cause.Explain() == ""; got != c.want || unworded {
			t.Errorf("%s: got %+v (%q), want %+v", c.name, got, got.Cause.Explain(), c.want)
		}
	}
}
