package daemon

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Validator checks a new configuration as a replacement for the active one; see package confcheck.
// `applying` is true for an update, and false if the file is only being checked. `findings` are the
// problems in the file itself, and `effects` are the consequences of activating it in the running cluster.
type Validator func(ctx context.Context, next, active *conf.Document, st *cluster.Status, forecast []cluster.Impact, applying bool) (findings, effects conf.Faults)

// verdict is a Validator's result, and the configuration that was active then.
type verdict struct {
	findings, effects conf.Faults
	active            *conf.Config
	document          *conf.Document // of active
}

// Check validates a cluster.conf as Update would, and changes nothing.
func (d *Daemon) Check(ctx context.Context, text []byte) (wire.CheckAnswer, error) {
	doc, err := conf.Parse("cluster.conf", text)
	if err != nil {
		return wire.CheckAnswer{Findings: toWire(err.(conf.Faults))}, nil
	}
	v, err := d.validate(ctx, doc, false, nil)
	return wire.CheckAnswer{Findings: toWire(v.findings), Effects: toWire(v.effects)}, err
}

// errUnchecked means that this node was too slow to check a cluster.conf. The file may well be valid.
var errUnchecked = &wire.Refusal{Code: wire.Busy,
	Message: fmt.Sprintf("the node could not check the file within %v; try again, or check its load, disks and agents", hostCheckTime)}

// validate runs the Validator outside the event loop. If it hangs, as on a failed disk, the error is
// errUnchecked.
func (d *Daemon) validate(ctx context.Context, next *conf.Document, applying bool, release *rgmanager.Release) (verdict, error) {
	text, err := d.Config(ctx, 0)
	if err != nil {
		return verdict{}, err
	}
	active, err := conf.Parse("active", text.Text)
	if err != nil {
		return verdict{}, err
	}
	config, _ := active.Config()
	st, err := d.Status(ctx)
	if err != nil {
		return verdict{}, err
	}
	end, cancel := context.WithTimeout(ctx, hostCheckTime+time.Second) // give the Validator time to report its own timeout
	defer cancel()
	v, err := wait.Call(end, func(ctx context.Context) (verdict, error) {
		ctx, cancel := context.WithTimeout(ctx, hostCheckTime)
		defer cancel()
		forecast, _ := d.Forecast(ctx, next.Bytes()) // it fails only for an update that is refused
		for i, impact := range forecast {
			if release != nil && impact.Service == release.Service {
				forecast[i].Released, forecast[i].Stops, forecast[i].To = true, false, impact.From
			}
		}
		findings, effects := d.o.Validate(ctx, next, active, &st, forecast, applying)
		return verdict{findings, effects, config, active}, nil
	})
	if err != nil {
		return verdict{active: config}, errUnchecked
	}
	return v, nil
}

func toWire(faults conf.Faults) (findings []wire.Finding) {
	for _, f := range faults {
		findings = append(findings, wire.Finding{Severity: f.Severity.String(), Line: f.Line, Column: f.Column, Message: f.Message, New: f.New})
	}
	return findings
}
