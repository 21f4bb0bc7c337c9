package vmrecord

import (
	"errors"
	"strings"
	"testing"
)

func TestPayloadThatWouldExpandInMemoryIsRefused(t *testing.T) {
	for name, payload := range map[string]string{
		"empty disks":   `{"Disks":[` + strings.Repeat("{},", maxCommas+1) + `{}]}`,
		"invalid UTF-8": "{\"Definition\":\"\xff\"}",
	} {
		if _, err := Decode([]byte(payload)); err == nil {
			t.Errorf("%s: the payload is decoded", name)
		}
	}
}

func TestEncodeRefusesWhatDecodeWouldRefuse(t *testing.T) {
	if _, err := (Record{Definition: strings.Repeat(",", maxCommas)}).Encode(); !errors.Is(err, ErrUnrecordable) {
		t.Errorf("Encode = %v; want ErrUnrecordable", err)
	}
	payload, err := Record{Definition: "\xff" + strings.Repeat(",", maxCommas/2)}.Encode()
	if _, invalid := Decode(payload); err != nil || invalid != nil {
		t.Errorf("Encode = %v, Decode = %v", err, invalid)
	}
}

func TestMergedOverlayOfAnEarlierRelease(t *testing.T) {
	for payload, want := range map[string]bool{
		`{"File":{"Former":["/web.snap"]}}`:                                      true,
		`{"File":{"Former":["/web.snap"]},"Chains":{"Overlays":{"/web.img":0}}}`: false,
		`{}`: false,
	} {
		if r, err := Decode([]byte(payload)); r.Chains.Accepted != want || err != nil {
			t.Errorf("Decode(%s) has %+v, %v; want Accepted = %v", payload, r.Chains, err, want)
		}
	}
}
