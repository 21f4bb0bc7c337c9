package lab

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/lab/transcript"
)

// guideValues are the lab's disk and sizes. The lab has the packages already, and no terminal for a password.
var guideValues = strings.NewReplacer("/dev/sdb", SharedDisk, "vda", "hda", "20G", "20M", "10G", "8M", "30G", "28M", "0 GiB", "0 MiB",
	"apt-get install -y", "dpkg -s >/dev/null", "--bmc-user fence", "--bmc-user fence --password-file /root/password")

func manualPage(t testing.TB, page string) string {
	text, err := os.ReadFile("../../../docs/" + page)
	must(t, err)
	return string(text)
}

// manualSection returns the text between a heading and the next one.
func manualSection(t testing.TB, page, heading string) string {
	_, text, found := strings.Cut(manualPage(t, page), "# "+heading+"\n")
	if !found {
		t.Fatalf("docs/%s has no section %q", page, heading)
	}
	return regexp.MustCompile(`\n##+ `).Split(text, 2)[0]
}

// follow types the commands of a text, and compares their output. The text describes the events in words. Each precedes
// the first command with that beginning.
func (r *mirrorRig) follow(t testing.TB, text string, events map[string]func()) {
	t.Helper()
	steps, err := transcript.Parse(guideValues.Replace(text))
	if must(t, err); len(steps) == 0 {
		t.Fatal("the text has no commands")
	}
	for _, s := range steps {
		for beginning, event := range events {
			if strings.HasPrefix(s.Where+"# "+s.Command, beginning) {
				event()
				delete(events, beginning)
			}
		}
		for _, h := range r.Hosts {
			if s.Where == h.Name || s.Where == "both" && h.number < 3 {
				r.typeStep(t, h, s)
			}
		}
	}
	if len(events) > 0 {
		t.Errorf("the manual no longer has the commands %q", slices.Sorted(maps.Keys(events)))
	}
}

// typeStep repeats a command that only shows a state, until that is the manual's.
func (r *mirrorRig) typeStep(t testing.TB, h *Host, s transcript.Step) {
	shows := strings.HasPrefix(s.Command, "clustat") || strings.HasPrefix(s.Command, "drbdadm dstate")
	for deadline := time.Now().Add(emulatedLimit); ; r.sleep(2 * time.Second) {
		out, err := h.Run(t.Context(), "sh", "-c", "exec 2>&1; "+s.Command)
		r.check(t, err)
		switch typed := h.Name + "# " + s.Command + "\n" + out.Stdout; {
		case out.Exit == 0 && s.Shows(strings.Split(out.Stdout, "\n")):
			t.Log(typed)
		case shows && time.Now().Before(deadline):
			continue
		case out.Exit != 0:
			t.Fatalf("exit status %d: %s", out.Exit, typed)
		default:
			t.Errorf("the manual shows another output: %s", typed)
		}
		return
	}
}
