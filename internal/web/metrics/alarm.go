package metrics

import (
	"cmp"
	"time"

	"fangnetz/internal/model/alarm"
)

var (
	openAlarm  = gauge("fangnetz_alarm", "Always 1; present for each alarm. rule is the alert rule that reports it, or none.", "cluster", "code", "subject", "severity", "rule")
	alarmCount = gauge("fangnetz_alarms", "Number of alarms.", "severity")
)

// ownRules names the released alert rules that report an alarm from other metrics.
var ownRules = map[alarm.Code]string{
	alarm.CmandDown:       "ClusterUnobserved",
	alarm.NoReport:        "ClusterUnobserved",
	alarm.NoQuorum:        "ClusterQuorumLost",
	alarm.NodeOffline:     "ClusterNodeOffline",
	alarm.NodeUnusable:    "ClusterNodeUnusable",
	alarm.FencingFailed:   "ClusterFencingFails",
	alarm.Duplicate:       "ClusterMachineSeenTwice",
	alarm.ServiceDown:     "ClusterServiceUnavailable",
	alarm.ServiceBlocked:  "ClusterServiceUnavailable",
	alarm.ServiceFailed:   "ClusterResourceFailed",
	alarm.ServiceImpaired: "ClusterVMImpaired",
	alarm.ServiceDegraded: "ClusterServiceDegraded",
	alarm.RecordBehind:    "ClusterVMRecordBehind",
	alarm.RebootStopped:   "ClusterRebootStopped",
	alarm.Maintenance:     "ClusterInMaintenance",
	alarm.DeviceOffline:   "ClusterQuorumDeviceOffline",
	alarm.Unprotected:     "ClusterServicesUnprotected",
	alarm.LinkDown:        "CorosyncRingFaulty",
	alarm.ClockWrong:      "ClusterClockWrong",
}

// ruleOf returns the rule that reports an alarm. A rule's `for` is a constant, so each delay has its own.
func ruleOf(a alarm.Alarm) string {
	general := "ClusterAlarm"
	switch {
	case a.Severity == alarm.Notice:
		general = "none"
	case a.Planned():
		general = "ClusterReminder"
	case a.Wait() > time.Minute:
		general = "ClusterLastingAlarm"
	}
	return cmp.Or(ownRules[a.Code], general)
}

func alarms(f alarm.Facts, emit emitFunc) {
	counts, emitted := map[alarm.Severity]float64{}, map[string]bool{}
	for _, a := range alarm.List(f) {
		if !emitted[a.Key()] {
			emitted[a.Key()] = true
			counts[a.Severity]++
			emit(openAlarm, 1, f.Status.Cluster.Name, string(a.Code), a.Subject, a.Severity.String(), ruleOf(a))
		}
	}
	for severity := range alarm.Critical + 1 {
		emit(alarmCount, counts[severity], severity.String())
	}
}
