package watchdog

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// protocol is the version of what is said on the socket: lines of JSON, one
// message each. Feed is not answered.
//
//	> {"v":1,"configure":{"machines":["web"],"timeout":60000000000,"device":"/dev/watchdog","device_timeout":10000000000}}
//	< {"v":1,"armed":{"device":true,"device_timeout":10000000000}}
//	> {"v":1,"feed":{"at":81234567890}}
//	> {"v":1,"configure":{...},"feed":{"at":81234567890},"said":81234567999}
//	> {"v":1,"disarm":{}}
//	< {"v":1}
//	< {"v":1,"error":"what went wrong"}
//
// After an error the process hangs up.
//
// Durations are in nanoseconds; at is a time of CLOCK_MONOTONIC. With configure it is when
// the last process was fed, from which a new one counts; said is when it was sent. A process that was started by
// the cmand of another release may refuse all but disarm, which every version
// understands: cmand then ends it and starts its own.
const protocol = 1

// maxMessage bounds a line, in bytes.
const maxMessage = 1 << 20

// minTimeout and maxTimeout bound T and W.
const (
	minTimeout = 100 * time.Millisecond
	maxTimeout = 24 * time.Hour
)

// request is what a client says: one of the three, or the first two.
type request struct {
	Version   int       `json:"v"`
	Configure *Config   `json:"configure,omitempty"`
	Feed      *feed     `json:"feed,omitempty"`
	Disarm    *struct{} `json:"disarm,omitempty"`
	// Said tells the latest of several configures, whichever is read first; 0: an
	// earlier release does not say.
	Said time.Duration `json:"said,omitempty"`
}

type feed struct {
	At time.Duration `json:"at"` // when cmand was well
}

// answer is what the process says.
type answer struct {
	Version int    `json:"v"`
	Armed   *Armed `json:"armed,omitempty"`
	Error   string `json:"error,omitempty"`
	// Superseded says that another client has configured since.
	Superseded bool `json:"superseded,omitempty"`
}

// check says what is wrong with a request.
func (r request) check() error {
	switch {
	case r.Disarm != nil:
		return nil
	case r.Version != protocol:
		return fmt.Errorf("unsupported protocol version %d", r.Version)
	case r.Configure != nil:
		return r.Configure.check()
	case r.Feed == nil:
		return errors.New("empty request")
	}
	return nil
}

func (c Config) check() error {
	if c.Timeout < minTimeout || c.Timeout > maxTimeout {
		return fmt.Errorf("timeout %v is out of range", c.Timeout)
	}
	if c.Device != "" && (c.DeviceTimeout < minTimeout || c.DeviceTimeout > maxTimeout) {
		return fmt.Errorf("device timeout %v is out of range", c.DeviceTimeout)
	}
	return nil
}

// lines returns a reader of messages.
func lines(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 4096), maxMessage)
	return s
}

// next reads the next message into m; io.EOF says that there are no more.
func next(s *bufio.Scanner, m any) error {
	if !s.Scan() {
		if s.Err() != nil {
			return s.Err()
		}
		return io.EOF
	}
	if err := json.Unmarshal(s.Bytes(), m); err != nil {
		return fmt.Errorf("cannot parse a message: %v", err)
	}
	return nil
}

func send(w io.Writer, m any) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	_, err = w.Write(append(data, '\n'))
	return err
}
