package lvm

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

const listing = `  Reading VG vg-a without a lock.
  dlm:vg-a:lv-1:Ab-cd:Ef-gh:-wi-XX----
  dlm:vg-a:origin:Ab-cd:Ij-kl:owi-XXs---
  dlm:vg-a:thin:Ab-cd:Mn-op:Vwi-XXtzX-
  sanlock:san:lv:Qr:St:-wi-XX----
  :local:root:Uv:Wx:-wi-XX----
`

func printing(text string) Shell {
	return func(context.Context, string) (string, error) { return text, nil }
}

func TestFind(t *testing.T) {
	all, err := printing(listing).List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/dev/vg-a//lv-1":                      "vg-a/lv-1",
		"/dev/mapper/vg--a-lv--1":              "vg-a/lv-1",
		"/dev/disk/by-id/dm-name-vg--a-thin":   "vg-a/thin",
		"/dev/disk/by-id/dm-uuid-LVM-AbcdIjkl": "vg-a/origin",
		"/dev/mapper/vg-a-lv-1":                "",
		"/dev/san/lv":                          "san/lv",
		"/dev/local/root":                      "",
	} {
		if v, ok := all.Find(path); v.String() != want || ok != (want != "") {
			t.Errorf("Find(%s) = %v, %v; want %q", path, v, ok, want)
		}
	}
	for _, v := range all {
		if err := printing("").Activate(t.Context(), v, Shared); (err == nil) != (v.Name == "lv-1" || v.Name == "lv") {
			t.Errorf("shared activation of %s: %v", v, err)
		}
	}
}

func TestListedNamesAreSafeInScripts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		damaged := []byte(listing)
		damaged[random.IntN(len(damaged))] = byte(random.IntN(128))
		all, _ := printing(string(damaged)).List(t.Context())
		for _, v := range all {
			if v.Name == "" || v.Group[0] == '-' || strings.ContainsAny(v.Group+v.Name, " \t\n/;&|<>()$`'\"\\*?[#~") {
				t.Fatalf("%q lists %q", damaged, v)
			}
		}
	}
}

func TestActive(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(root+"/dev/mapper/vg--a-lv1", 0o700); err != nil {
		t.Fatal(err)
	}
	for v, want := range map[Volume]bool{
		{Group: "vg-a"}: true, {Group: "vg-a", Name: "lv1"}: true, {Group: "vg"}: false, {Group: "vg-a", Name: "lv"}: false,
	} {
		if v.Active(root) != want {
			t.Errorf("%s: Active is not %v", v, want)
		}
	}
}

func TestAcquireDoesNotWaitForDeadPeer(t *testing.T) {
	var released atomic.Bool
	local := Shell(func(context.Context, string) (string, error) {
		if released.Load() {
			return "", nil
		}
		return "", errors.New("LV locked by other host: vg/lv")
	})
	err := local.Acquire(t.Context(), Volume{Group: "vg", Name: "lv"}, Exclusive, map[string]Shell{
		"dead":   func(ctx context.Context, _ string) (string, error) { <-ctx.Done(); return "", ctx.Err() },
		"idle":   printing(""),
		"holder": func(context.Context, string) (string, error) { released.Store(true); return "", nil },
	})
	if err != nil {
		t.Error(err)
	}
}

func TestOnlyPlainVolumesAreShareable(t *testing.T) {
	for attributes, want := range map[string]string{
		"-wi-ao----": "", "-ri-XX---k": "", "-wcmXX--X-": "",
		"-wI-ao----": "pvmove", "-wN-XX----": "pvmove", "Owi-aos---": "snapshot",
		"-wi---u---": "neither", "rwi-a-r---": "neither", "Cwi-a-C---": "neither", "-w?-a-----": "neither", "": "neither",
	} {
		err := Volume{attributes: attributes}.CheckShareable()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("CheckShareable(%s) = %v; want %q", attributes, err, want)
		}
	}
}

func TestThinPoolIsReleasedAsAWhole(t *testing.T) {
	root := t.TempDir()
	all, err := printing("dlm:vg:a:u:a:Vwi:pool\ndlm:vg:b:u:b:Vwi:pool\ndlm:vg:idle:u:c:Vwi:pool\ndlm:vg:alone:u:d:Vwi:other\n" +
		"dlm:vg:cached:u:e:Cwi:[pool]\ndlm:vg:plain:u:f:-wi:\n").List(t.Context())
	for _, name := range []string{"a", "b", "alone", "cached", "plain"} {
		err = errors.Join(err, os.MkdirAll(root+"/dev/mapper/vg-"+name, 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := all.CheckReleasable(root, all[:1]); err == nil || !strings.Contains(err.Error(), "thin pool vg/pool, which vg/b keeps") {
		t.Errorf("CheckReleasable(vg/a) = %v; want the pool and vg/b", err)
	}
	for _, own := range []Volumes{all[:2], all[3:]} {
		if err := all.CheckReleasable(root, own); err != nil {
			t.Errorf("CheckReleasable(%v) = %v", own, err)
		}
	}
}
