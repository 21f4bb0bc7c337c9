// Package alarm decides what is wrong with a cluster. clustat --check, luci, the doctor, the metrics and cmannotifyd
// all show the result of [List].
package alarm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// Severity orders the alarms.
type Severity int

// The severities, lowest first.
const (
	Notice  Severity = iota // it is only displayed
	Unknown                 // the cluster cannot be judged completely
	Warning
	Critical
)

func (s Severity) String() string { return [...]string{"notice", "unknown", "warning", "critical"}[s] }

// Alarm is one problem. Alarms with the same Key are details of one problem.
type Alarm struct {
	Kind
	Subject string // a node, a service, a device, a kind of risk, or the cluster
	Text    string // one line without its full stop, for programs; a person reads Lines
	// Node and Service say where the details are. Either may be empty.
	Node, Service string
	// Affects names the guests of an alarm that stands for several.
	Affects []string
	// Explained is set for a consequence of another alarm. It is not reported, but has not ended either.
	Explained bool

	lines   []Line // if nil, Lines derives them from Text
	advised bool   // the lines take the place of Action
}

// Key identifies an alarm for as long as it lasts.
func (a Alarm) Key() string { return Key(a.Code, a.Subject) }

// Key returns the key of the alarm with a code and a subject.
func Key(code Code, subject string) string { return string(code) + " " + subject }

// because appends a cause, which may be empty, to the text.
func (a *Alarm) because(cause string) *Alarm {
	if cause != "" {
		a.Text += ": " + strings.TrimSuffix(cause, ".")
	}
	return a
}

// Planned reports whether an administrator has caused the alarm, so that it only reminds of that.
func (a Alarm) Planned() bool { return a.Delay >= reminderDelay }

// Facts is what one cmand has answered.
type Facts struct {
	Status cluster.Status
	Report *cluster.Protection // nil if there is none
	// NoStatus and NoReport say why a request has failed.
	NoStatus, NoReport string
	Left               bool // cmand has stopped on request
}

// List returns the alarms to report, the most severe first.
func List(f Facts) []Alarm {
	return slices.DeleteFunc(WithConsequences(f), func(a Alarm) bool { return a.Explained })
}

// WithConsequences is List with the alarms that others explain.
func WithConsequences(f Facts) []Alarm {
	lasting := f.Status.Lasting
	all := slices.DeleteFunc(f.conditions(), func(a Alarm) bool {
		_, lasts := slices.BinarySearch(lasting, a.Key())
		return a.Transient && lasting != nil && !lasts
	})
	slices.SortStableFunc(all, func(a, b Alarm) int { return cmp.Compare(b.Severity, a.Severity) })
	return all
}

// Wait returns how long a notification waits after List has first returned the alarm.
func (a Alarm) Wait() time.Duration {
	if a.Transient && !a.Planned() {
		return 0
	}
	return a.Delay
}

// lister collects the alarms of one call.
type lister struct {
	cluster.Status
	all []Alarm
}

// conditions also returns the transient alarms that have only just begun.
func (f Facts) conditions() []Alarm {
	l := &lister{Status: f.Status}
	if f.NoStatus != "" {
		l.add(CmandDown, "cmand", "cannot contact cmand: "+f.NoStatus).plannedIf(f.Left)
		return l.all
	}
	l.quorum()
	l.nodes()
	l.mirrors()
	l.services()
	l.backups()
	l.modes()
	l.quorumDevice()
	if f.Report != nil && l.Quorate {
		l.protection(*f.Report)
	} else if f.NoReport != "" && l.Quorate {
		l.add(NoReport, l.Cluster.Name, "no protection report: "+f.NoReport)
	}
	l.redundancy()
	l.capacity()
	return l.all
}

// add appends an alarm. The result is valid until the next call.
func (l *lister) add(code Code, subject, text string) *Alarm {
	text = strings.TrimSuffix(strings.TrimSuffix(text, ": "), ".")
	a := Alarm{Kind: kindOf(code), Subject: subject, Text: text}
	a.Command = strings.ReplaceAll(a.Command, "SUBJECT", cluster.ShellWord(subject))
	l.all = append(l.all, a)
	return &l.all[len(l.all)-1]
}

func (l *lister) has(codes ...Code) bool {
	return slices.ContainsFunc(l.all, func(a Alarm) bool { return slices.Contains(codes, a.Code) })
}

func (a *Alarm) plannedIf(planned bool) {
	if planned {
		a.Delay = plannedDelay
	}
}
