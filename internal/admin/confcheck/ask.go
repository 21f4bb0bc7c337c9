package confcheck

import (
	"context"
	"errors"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// Ask returns cmand's findings about the text of a cluster.conf, sorted by position. The findings include the
// effects on services and, if `advice` is true, all advice about the file.
//
// If cmand is not running, denies the request or is an older release, Ask checks the text on h, using
// whatever cluster state cmand provides.
func (h *Host) Ask(ctx context.Context, cmand *wire.Client, file string, text []byte, advice bool) conf.Faults {
	doc, err := conf.Parse(file, text)
	if err != nil {
		return err.(conf.Faults)
	}
	var findings, effects conf.Faults
	answer, unchecked := cmand.Check(ctx, text)
	if unchecked == nil {
		findings, effects = fromWire(file, answer.Findings), fromWire(file, answer.Effects)
	} else {
		findings, effects = h.Check(ctx, proposal(ctx, cmand, doc))
	}
	if !advice {
		findings = slices.DeleteFunc(findings, func(f conf.Fault) bool { return f.Severity == conf.Advice && !f.New })
	}
	findings = append(findings, effects...)
	if findings.Pushable() && !timedOut(unchecked) {
		config, _ := doc.Config()
		var against []string
		// If cmand does not answer, the reasons for refusing the update are reported only when it is
		// attempted.
		against, unchecked = cmand.Objections(ctx, text)
		for _, why := range against {
			findings = append(findings, conf.Fault{File: file, Message: "an update would be refused now: " + config.Secrets.Redact(why)})
		}
	}
	if timedOut(unchecked) {
		findings = append(findings, conf.Fault{File: file, Severity: conf.Warning, Message: "cmand did not finish its checks in time, so an update may still be refused"})
	}
	findings.Sort()
	return findings
}

// timedOut reports whether cmand was too slow to check a file.
func timedOut(err error) bool {
	return errors.Is(err, &wire.Refusal{Code: wire.Busy}) || errors.Is(err, context.DeadlineExceeded)
}

// proposal returns a Proposal for doc, with as much cluster state as cmand lets this user read.
func proposal(ctx context.Context, cmand *wire.Client, doc *conf.Document) Proposal {
	p := Proposal{Next: doc}
	active, err := cmand.Config(ctx, 0)
	if err != nil {
		return p
	}
	p.Active, _ = conf.Parse("active", active.Text) // cannot fail: cmand has already parsed it
	if st, err := cmand.Status(ctx); err == nil {
		p.Status = &st
	}
	p.Forecast, _ = cmand.Forecast(ctx, doc.Bytes()) // without one, nothing is promised
	return p
}

func fromWire(file string, findings []wire.Finding) (faults conf.Faults) {
	for _, f := range findings {
		severity := conf.Unpushable
		for _, s := range []conf.Severity{conf.Warning, conf.Advice} {
			if f.Severity == s.String() {
				severity = s
			}
		}
		faults = append(faults, conf.Fault{File: file, Line: f.Line, Column: f.Column, Severity: severity, Message: f.Message, New: f.New})
	}
	return faults
}
