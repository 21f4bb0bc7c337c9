package app

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		progressOn(&out).step("nothing, because it is no terminal")()
		p := &progress{out: &out, began: time.Now()}
		first, second := p.step("a"), p.step("b")
		time.Sleep(1500 * time.Millisecond)
		first()
		second()
		time.Sleep(time.Minute)
		want := "|Checking a (0 s)|Checking a and b (0 s)|Checking a and b (1 s)|Checking b (1 s)|"
		if got := strings.ReplaceAll(out.String(), "\r\x1b[K", "|"); got != want {
			t.Errorf("%q; want %q", got, want)
		}
	})
}
