package conf

import (
	"math"
	"testing"
)

func TestAtoi(t *testing.T) {
	for in, want := range map[string]int{
		"": 0, "0": 0, "12": 12, " 12": 12, "+3": 3, "-3": -3, "12ab": 12, "ab12": 0, "- 3": 0, "007": 7, "0x10": 0, "1.9": 1,
		"2147483647": math.MaxInt32, "99999999999999999999": math.MaxInt32, "-99999999999": math.MinInt32,
	} {
		if got := atoi(in); got != want {
			t.Errorf("atoi(%q) = %d, want %d", in, got, want)
		}
	}
}
