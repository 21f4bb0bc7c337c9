package watchdog

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// protocol is the version of the socket protocol. Each message is one line of JSON. A feed request (a
// keepalive) gets no reply.
//
//	> {"v":1,"configure":{"machines":["web"],"timeout":60000000000,"device":"/dev/watchdog","device_timeout":10000000000}}
//	< {"v":1,"armed":{"device":true,"device_timeout":10000000000}}
//	> {"v":1,"feed":{"at":81234567890}}
//	> {"v":1,"configure":{...},"feed":{"at":81234567890},"said":81234567999}
//	> {"v":1,"describe":true}
//	> {"v":1,"describe":true,"expire":15000000000}
//	> {"v":1,"disarm":{}}
//	< {"v":1}
//	< {"v":1,"error":"what went wrong"}
//
// The watchdog process closes the connection after an error.
//
// Durations are in nanoseconds; "at" and "said" are CLOCK_MONOTONIC times. In a configure request, "at" is
// the time of the latest keepalive, from which a restarted process counts its timeout, and "said" is the
// time at which the request was sent.
//
// A process started by the cmand of another release may reject every request except disarm, which all
// versions understand. cmand then disarms that process and starts its own.
const protocol = 1

// maxMessage is the maximum length of a line, in bytes.
const maxMessage = 1 << 20

// minTimeout and maxTimeout are the limits for Config.Timeout and Config.DeviceTimeout.
const (
	minTimeout = 100 * time.Millisecond
	maxTimeout = 24 * time.Hour
)

// request is a message from a client. It has one of Configure, Feed, Describe and Disarm, or both Configure and
// Feed.
type request struct {
	Version   int       `json:"v"`
	Configure *Config   `json:"configure,omitempty"`
	Feed      *feed     `json:"feed,omitempty"`
	Disarm    *struct{} `json:"disarm,omitempty"`
	Describe  bool      `json:"describe,omitempty"`
	// Expire may accompany Describe; see the function Expire.
	Expire *time.Duration `json:"expire,omitempty"`
	// SentAt is the time at which a configure request was sent. It identifies the latest of several
	// requests, in whatever order they are read. Earlier releases omit it, which gives 0.
	SentAt time.Duration `json:"said,omitempty"`
}

type feed struct {
	At time.Duration `json:"at"` // when cmand sent the keepalive
}

// answer is a reply from the watchdog process.
type answer struct {
	Version int    `json:"v"`
	Armed   *Armed `json:"armed,omitempty"`
	Error   string `json:"error,omitempty"`
	// Superseded means that another client has taken control of the process.
	Superseded bool `json:"superseded,omitempty"`
}

// check returns an error if the request is invalid.
func (r request) check() error {
	switch {
	case r.Disarm != nil:
		return nil
	case r.Version != protocol:
		return fmt.Errorf("unsupported protocol version %d", r.Version)
	case r.Configure != nil:
		return r.Configure.check()
	case r.Feed == nil && !r.Describe:
		return errors.New("empty request")
	}
	return nil
}

func (c Config) check() error {
	if c.Timeout < minTimeout || c.Timeout > maxTimeout {
		return fmt.Errorf("timeout %v is out of range", c.Timeout)
	}
	if c.RingLease != 0 && (c.RingLease < minTimeout || c.RingLease > maxTimeout) {
		return fmt.Errorf("ring lease %v is out of range", c.RingLease)
	}
	if c.Device != "" && (c.DeviceTimeout < minTimeout || c.DeviceTimeout > maxTimeout) {
		return fmt.Errorf("device timeout %v is out of range", c.DeviceTimeout)
	}
	return nil
}

// lines returns a scanner that yields one message per line, up to maxMessage bytes long.
func lines(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 4096), maxMessage)
	return s
}

// next reads the next message into m. It returns io.EOF at the end of the input.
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
