package epoch

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// The texts are in the form in which the releases have stored them in claim.json.
func TestStoredEpochs(t *testing.T) {
	for text, want := range map[string]Epochs{
		`{"Epoch":4,"Promised":5}`:    {Epoch: 4, Promised: 5},
		`{"Epoch":4,"Roster":"1* 2"}`: {Epoch: 4, Roster: Roster{Entries: []Entry{{1, Complete}, {2, Joining}}}},
		`{"Epoch":4,"Promised":6,"Roster":"1* 2+ 12 -","QuorateIn":{"node":1,"seq":9},"Missed":5}`: {
			Epoch: 4, Promised: 6, Missed: 5, QuorateIn: cluster.RingID{Node: 1, Seq: 9},
			Roster: Roster{Entries: []Entry{{1, Complete}, {2, Lagging}, {12, Joining}}, Shrinks: true},
		},
	} {
		var got Epochs
		if err := json.Unmarshal([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v, %v; want %+v", text, got, err, want)
		}
		if again, err := json.Marshal(want); err != nil || string(again) != text {
			t.Errorf("%+v is written as %s, %v; want %s", want, again, err, text)
		}
	}
}

func TestDamagedRoster(t *testing.T) {
	for _, word := range []string{"x", "*", "1*+", "-1", "4294967296", "- 2"} {
		if err := new(Roster).UnmarshalText([]byte("1* " + word)); err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("the roster %q gives the error %v; want one that quotes it", "1* "+word, err)
		}
	}
}

// Every text that can be read survives a round trip.
func TestRosterRoundTrip(t *testing.T) {
	const alphabet = "0129 *+-"
	rng, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		text := make([]byte, rng.IntN(9))
		for i := range text {
			text[i] = alphabet[rng.IntN(len(alphabet))]
		}
		var first, second Roster
		if first.UnmarshalText(text) != nil {
			continue
		}
		accepted++
		if err := second.UnmarshalText([]byte(first.String())); err != nil || !second.Equal(first) {
			t.Fatalf("%q is read as %+v, and after a round trip as %+v, %v", text, first, second, err)
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d texts were rosters", accepted)
	}
}
