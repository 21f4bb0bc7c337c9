package local

import (
	"reflect"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
)

// The messages are those of release 0.4.
func TestAsides(t *testing.T) {
	for _, tt := range []struct {
		unreplicated string
		want         []Effect
	}{
		{`{"Sync":{"ID":"b-1","On":1,"Time":60000000000,"Service":"vm:a"}}`, []Effect{Send{event: true,
			Data: []byte(`{"Aside":{"Rehearsed":{"ID":"b-1","Problem":"the cluster membership is changing; try again"}}}`)}}},
		{`{"Sync":{"ID":"b-1","On":2,"Time":60000000000,"Service":"vm:a"}}`, nil},
		{`{"Removal":{"Votes":1}}`, []Effect{Unreplicated{2, []byte(`{"Removal":{"Votes":1}}`)}}},
	} {
		c := NewCore(Self{Node: 1}, bigConfig(2, 0, 1), nil, time.Now())
		c.passOn(replica.Output{Unreplicated: []replica.Unreplicated{{From: 2, Data: []byte(tt.unreplicated)}}})
		if got := c.end(); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("effects of %s = %+v; want %+v", tt.unreplicated, got, tt.want)
		}
	}
}

func TestAsideWaitsForPersist(t *testing.T) {
	now := time.Now()
	c := NewCore(Self{Node: 1}, bigConfig(2, 0, 1), nil, now)
	c.persist(Persist{On: 1})
	write := c.end()[0].(*Task)
	if got := c.SendUnreplicated(now, []byte(`{}`)); got != nil {
		t.Errorf("effects during the write = %+v; want none", got)
	}
	want := []Effect{Send{Data: []byte(`{"Aside":{}}`), event: true}}
	if got := c.Ended(now, write, rgmanager.Done{}); !reflect.DeepEqual(got, want) {
		t.Errorf("effects after the write = %+v; want %+v", got, want)
	}
}
