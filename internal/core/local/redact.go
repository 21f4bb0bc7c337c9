package local

import (
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// hidden returns a copy of ev in which secrets are masked. A program may have quoted them in its output.
func hidden(ev rgmanager.Event, secrets *conf.Secrets) rgmanager.Event {
	switch e := ev.(type) {
	case rgmanager.Done:
		e.Error, e.Failure = secrets.Redact(e.Error), bare(e.Failure, secrets)
		return e
	case rgmanager.Found:
		e.Services = slices.Clone(e.Services)
		for i := range e.Services {
			e.Services[i].Error = secrets.Redact(e.Services[i].Error)
		}
		return e
	case rgmanager.Fenced:
		e.Error, e.Attempts = secrets.Redact(e.Error), slices.Clone(e.Attempts)
		for i := range e.Attempts {
			e.Attempts[i].Error = secrets.Redact(e.Attempts[i].Error)
		}
		return e
	case rgmanager.PoweredOn:
		e.Error = secrets.Redact(e.Error)
		return e
	case rgmanager.RebootTaskDone:
		e.Error = secrets.Redact(e.Error)
		return e
	case rgmanager.BackupReported:
		e.Ended = slices.Clone(e.Ended)
		for i := range e.Ended {
			e.Ended[i].Failure = secrets.Redact(e.Ended[i].Failure)
		}
		return e
	case rgmanager.Unfenced:
		e.Error = secrets.Redact(e.Error)
		return e
	case rgmanager.Probed:
		e.Storage.Reason = secrets.Redact(e.Storage.Reason)
		return e
	case rgmanager.Partial:
		e.Failure = bare(e.Failure, secrets)
		return e
	case rgmanager.Broken:
		e.Reason, e.Failure = secrets.Redact(e.Reason), bare(e.Failure, secrets)
		return e
	}
	return ev
}

// maxOutput is how many bytes from the end of an agent's output are replicated.
const maxOutput = 1000

// bare returns a copy of a failure with its secrets masked and its output cut to maxOutput.
func bare(f *cluster.ResourceFailure, secrets *conf.Secrets) *cluster.ResourceFailure {
	if f == nil {
		return nil
	}
	of := *f
	of.Output = secrets.Redact(of.Output)
	if cut := len(of.Output) - maxOutput; cut > 0 {
		of.Output = "..." + of.Output[cut:]
	}
	of.Output = strings.ToValidUTF8(of.Output, "")
	return &of
}
