package fencewait

import (
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

func TestGrace(t *testing.T) {
	setup, short, patient, twoNode := config(0, 300*s, 180*s), config(0, 300*s, 25*s), config(300*s, 300*s, 180*s), config(0, 300*s, 180*s)
	twoNode.TwoNode = true
	lost := func(c *conf.Config, edit func(*Facts)) Facts {
		f := Facts{Conf: c, AsksFirst: true, KeepsGuests: true, SeenToFail: true, Majority: true, SelfFence: c.OutageTimeout + 30*s}
		edit(&f)
		return f
	}
	same := func(*Facts) {}
	asking := func(since, silent time.Duration) func(*Facts) {
		return func(f *Facts) { f.Unreached, f.SinceLoss, f.Silent, f.SilentFor = true, since, silent > 0, silent }
	}
	afterFailure := func(since, silent time.Duration) func(*Facts) {
		return func(f *Facts) {
			f.WatchdogRuns, f.PowerFailed, f.SinceLoss, f.Silent, f.SilentFor = true, true, since, silent > 0, silent
		}
	}
	unreached, silent := Marks{Unreached: true}, Marks{Unreached: true, Silent: true}
	for _, c := range []struct {
		name    string
		trigger Trigger
		facts   Facts
		want    Plan
		cause   Cause
	}{
		{"a loss is asked about", Lost, lost(setup, same), Plan{Step: AskNow, Marks: unreached}, MayRejoin},
		{"so is one before a new quorum", Absent, lost(setup, same), Plan{Step: AskNow, Marks: unreached}, MayRejoin},
		{"and one in maintenance mode", Reconsidered, lost(setup, same), Plan{Step: AskNow, Marks: unreached}, MayRejoin},
		{"not without outage_timeout", Lost, lost(setup, func(f *Facts) { f.AsksFirst = false }), Plan{Step: FenceNow}, ""},
		{"not with two_node", Lost, lost(twoNode, same), Plan{Step: FenceNow}, ""},
		{"not after an eviction, or with DLM", Lost, lost(setup, func(f *Facts) { f.Urgent = true }), Plan{Step: FenceNow}, ""},
		{"not if it ends its guests", Lost, lost(setup, func(f *Facts) { f.KeepsGuests = false }), Plan{Step: FenceNow}, ""},
		{"not if only its cmand is gone", Lost, lost(setup, func(f *Facts) { f.Online = true }), Plan{Step: FenceNow}, ""},
		{"off", FoundOff, lost(patient, asking(s, 0)), Plan{Step: FenceLater}, ""},
		{"on begins the grace time", DeviceAnswers, lost(setup, asking(s, 0)), Plan{Step: Continue, Marks: silent}, Powered},
		{"the last inquiry is at its end", DeviceAnswers, lost(setup, asking(31*s, 30*s)), Plan{Step: AskLater, After: 10 * s, Marks: silent}, Powered},
		{"40 s of silence", DeviceAnswers, lost(setup, asking(41*s, 40*s)), Plan{Step: FenceLater, Marks: Marks{Silent: true}}, ""},
		{"outage_timeout limits it", DeviceAnswers, lost(short, asking(26*s, 25*s)), Plan{Step: FenceLater, Marks: Marks{Silent: true}}, ""},
		{"post_fail_delay extends it", DeviceAnswers, lost(patient, asking(200*s, 199*s)), Plan{Step: Continue, Marks: silent}, Powered},
		{"a heartbeat restarts it", NodeAnswers, lost(setup, asking(41*s, 39*s)), Plan{Step: Continue, Marks: unreached}, Alive},
		{"so does a silent device", NoAnswer, lost(setup, asking(41*s, 39*s)), Plan{Step: Continue, Marks: unreached}, Unanswered},
		{"before the deadline", InquiryDue, lost(setup, asking(179*s, 0)), Plan{}, ""},
		{"the watchdog takes over", InquiryDue, lost(setup, asking(180*s, 0)), Plan{Step: FenceLater, Marks: Marks{WatchdogOnly: true}}, MayBeRunning},
		{"a running grace time may end", InquiryDue, lost(short, asking(30*s, 22*s)), Plan{}, ""},
		{"a failed round", RoundFailed, lost(setup, func(f *Facts) { f.SinceLoss = 60 * s }), Plan{Step: AskLater, After: 3 * s, Marks: unreached}, MayRejoin},
		{"DRBD blocks", Blocks, lost(setup, asking(5*s, 4*s)), Plan{Step: FenceLater}, ""},
		{"off ends the wait for the watchdog", FoundOff, lost(setup, func(f *Facts) { f.WatchdogRuns = true }), Plan{Step: FenceLater}, ""},
		{"on does not", DeviceAnswers, lost(setup, func(f *Facts) { f.WatchdogRuns = true }), Plan{}, ""},
		{"a failed power-off is repeated", DeviceAnswers, lost(setup, afterFailure(60*s, 59*s)), Plan{Step: FenceLater, Marks: Marks{Silent: true}}, ""},
		{"not beside a heartbeat", NodeAnswers, lost(setup, afterFailure(60*s, 59*s)), Plan{Step: Continue}, MayBeRunning},
		{"and then only after another grace time", DeviceAnswers, lost(setup, afterFailure(70*s, 0)), Plan{Step: Continue, Marks: Marks{Silent: true}}, MayBeRunning},
		{"nor just before the watchdog's result", DeviceAnswers, lost(setup, afterFailure(181*s, 180*s)), Plan{}, ""},
	} {
		got := Next(c.trigger, c.facts)
		cause := got.Wait.Cause
		if got.Wait = (Wait{}); got != c.want || cause != c.cause {
			t.Errorf("%s:\n got %+v, %q\nwant %+v, %q", c.name, got, cause, c.want, c.cause)
		}
	}
}
