package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/sys/atomicfile"
)

const outboxFormat = 1

// outbox is what cmannotifyd keeps across a restart. cmand keeps the hard stops.
type outbox struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"` // its name, for a message that says that cmand is down
	// Open has the alarms whose beginning has been queued, and whose end has not.
	Open  []openAlarm `json:"open"`
	Queue []*letter   `json:"queue"` // oldest first
	// Unconfirmed has the sent messages about hard stops of which cmand has yet to learn.
	Unconfirmed []wire.Delivery `json:"unconfirmed"`
}

type openAlarm struct {
	Code     alarm.Code     `json:"code"`
	Subject  string         `json:"subject"`
	Severity alarm.Severity `json:"severity"`
	Text     string         `json:"text"`
	Node     string         `json:"node,omitempty"`
	Service  string         `json:"service,omitempty"`
	// Affects has the guests that the messages have named. It is nil in a file of release 0.8.
	Affects []string `json:"affects,omitzero"`
}

// letter is the message about an alarm, for one script.
type letter struct {
	Script string `json:"script"` // relative to alert.d
	Alarm  string `json:"alarm"`  // alarm.Alarm.Key
	Local  bool   `json:"local"`  // only this node can send it
	// Since is when the alarm began, grew or ended, and Due is when its delay had passed.
	Since     time.Time         `json:"since"`
	Due       time.Time         `json:"due"`
	Text      string            `json:"text"`
	Quorum    string            `json:"quorum"`
	Variables map[string]string `json:"variables"`
	retry
}

// retry spaces the attempts at one delivery. A new process tries at once.
type retry struct {
	Failures  int       `json:"-"`
	NotBefore time.Time `json:"-"`
}

const firstRetry, lastRetry = 15 * time.Second, 5 * time.Minute

func (r *retry) failed(now time.Time) {
	r.NotBefore = now.Add(min(firstRetry<<min(r.Failures, 8), lastRetry))
	r.Failures++
}

// readOutbox returns an empty outbox if the file is missing, and after an error.
func readOutbox(path string) (outbox, error) {
	var stored outbox
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err == nil {
		err = stored.check()
	}
	switch {
	case err == nil:
		return stored, nil
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	}
	return outbox{Format: outboxFormat}, err
}

func (o outbox) check() error {
	if o.Format != outboxFormat {
		return fmt.Errorf("format %d is not supported", o.Format)
	}
	for _, a := range o.Open {
		if a.Severity < alarm.Notice || a.Severity > alarm.Critical {
			return fmt.Errorf("alarm %s has the severity %d", a.Code, a.Severity)
		}
	}
	for _, l := range o.Queue {
		if l == nil || l.Variables == nil {
			return errors.New("a message is empty")
		}
	}
	return nil
}

// write replaces the file, unless it has the same text as `saved`. It returns the text that the file then has.
func (o outbox) write(path string, saved []byte) ([]byte, error) {
	text, err := json.Marshal(o)
	if err != nil || bytes.Equal(text, saved) {
		return saved, err
	}
	if err := atomicfile.WriteFile(path, text, 0o600); err != nil {
		return saved, err
	}
	return text, nil
}
