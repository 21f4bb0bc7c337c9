package main

import (
	"strings"
	"testing"

	"fangnetz/internal/admin/mirrorsetup"
)

func TestMirrorWarnings(t *testing.T) {
	for _, c := range []struct {
		device string
		survey mirrorsetup.Reply
		want   string
	}{
		{"/dev/vms/web", mirrorsetup.Reply{ID: "LVM-a", Blank: true}, ""},
		{"/dev/disk/by-id/wwn-1", mirrorsetup.Reply{ID: "naa.1", Blank: true}, "is not a logical volume"},
		{"/dev/disk/by-id/wwn-1", mirrorsetup.Reply{ID: "naa.1"}, ""}, // the mirror exists
		{"/dev/sdb", mirrorsetup.Reply{ID: "naa.1"}, "can name another disk"},
		{"/dev/vms/web", mirrorsetup.Reply{ID: "LVM-a", Unsupported: "DRBD 9.2.12 is unsupported"}, "on n1, DRBD 9.2.12 is unsupported"},
	} {
		var stdout, stderr strings.Builder
		c.survey.Text = "earlier"
		side := mirrorsetup.Side{Node: "n1", Device: c.device, Reply: c.survey}
		(&command{stdout: &stdout, stderr: &stderr}).describeMirror(&newMirror{name: "web", sides: [2]mirrorsetup.Side{side, side}})
		if got := stderr.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q; want %q", c.device, got, c.want)
		}
	}
}
