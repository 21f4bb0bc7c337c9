package wiretest

import (
	"context"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
)

// refuse prints what was asked, and returns the refusal that the file has for
// it. One that has a number of times is over after so many.
func (f *fake) refuse(asked string) error {
	fmt.Println(asked)
	f.mu.Lock()
	defer f.mu.Unlock()
	r, ok := f.Refusals[asked]
	if !ok {
		return nil
	}
	if r.Times--; r.Times == 0 {
		delete(f.Refusals, asked)
	} else {
		f.Refusals[asked] = r
	}
	return &r.Refusal
}

// refusal is one, and how often it comes; 0: always.
type refusal struct {
	wire.Refusal
	Times int `json:"times"`
}

func (f *fake) SetExpected(_ context.Context, n int) error {
	return f.refuse(fmt.Sprintf("expected %d", n))
}

func (f *fake) SetVotes(_ context.Context, node string, votes int) error {
	return f.refuse(strings.Join(strings.Fields(fmt.Sprintf("votes %d %s", votes, node)), " "))
}

func (f *fake) KillNode(_ context.Context, node string) error { return f.refuse("kill " + node) }

func (f *fake) LeaveCluster(_ context.Context, l wire.Leaving) error {
	asked := "leave"
	if l.Remove {
		asked += " remove"
	}
	if l.Force {
		asked += " force"
	}
	if l.All {
		asked += " all"
	}
	err := f.refuse(asked)
	if err == nil && f.Leaves {
		time.AfterFunc(300*time.Millisecond, f.stop)
	}
	return err
}

func (f *fake) Fence(_ context.Context, q wire.FenceRequest) (wire.FenceAnswer, error) {
	asked := strings.TrimSpace(fmt.Sprintf("%s %s", q.Action, q.Node))
	if q.Method != 0 {
		asked += fmt.Sprintf(" method %d", q.Method)
	}
	if q.Unreported {
		asked += " untold"
	}
	err := f.refuse(asked)
	answer, ok := f.Fences[asked]
	if !ok && err == nil {
		err = fmt.Errorf("no answer to %q", asked)
	}
	return answer, err
}

func (f *fake) CheckFenceDevices(_ context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	asked := "rehearse"
	if q.All {
		asked += " all"
	}
	if q.Force {
		asked += " force"
	}
	return f.DeviceCheck, f.refuse(asked)
}
