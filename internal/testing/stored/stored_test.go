package stored

import "testing"

func TestDifferences(t *testing.T) {
	const released = `{"A":[{"B":1}],"C":true}`
	for text, want := range map[string]int{
		released:                           0,
		`{"A":[{"B":1,"New":2}],"C":true}`: 0,
		`{"A":[{"Renamed":1}],"C":true}`:   1,
		`{"A":[{"b":1}],"C":false}`:        2,
		`{"A":[],"C":{}}`:                  2,
	} {
		if got := differences("", decode(t, []byte(text)), decode(t, []byte(released))); len(got) != want {
			t.Errorf("differences(%s) = %q; want %d", text, got, want)
		}
	}
}
