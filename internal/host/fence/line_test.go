package fence

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// What the administrator has an agent wait must never get it killed.
func TestLimit(t *testing.T) {
	kdump := &Metadata{Parameters: []Parameter{{Name: "timeout", Default: "60"}}}
	slow := &Metadata{Parameters: []Parameter{{Name: "power_timeout", Default: "300"}, {Name: "power_wait", Default: "2"}}}
	for _, c := range []struct {
		fact  string
		meta  *Metadata
		attrs []conf.Attr
		want  time.Duration
	}{
		{"nothing said", nil, nil, 2 * time.Minute},
		{"delay", nil, []conf.Attr{{Key: "delay", Value: "130"}}, 250 * time.Second},
		{"the later delay counts", nil, []conf.Attr{{Key: "delay", Value: "130"}, {Key: "delay", Value: "1"}}, 121 * time.Second},
		{"no number", nil, []conf.Attr{{Key: "delay", Value: "soon"}, {Key: "power_wait", Value: "-7"}}, 2 * time.Minute},
		{"the usual times", nil, []conf.Attr{{Key: "power_timeout", Value: "20"}, {Key: "login_timeout", Value: "5"}, {Key: "shell_timeout", Value: "3"}}, 2 * time.Minute},
		{"longer ones", nil, []conf.Attr{{Key: "power_timeout", Value: "60"}, {Key: "login_timeout", Value: "15"}, {Key: "shell_timeout", Value: "13"}}, 240 * time.Second},
		{"power_wait, off and on", nil, []conf.Attr{{Key: "power_wait", Value: "10"}}, 140 * time.Second},
		{"for each plug", nil, []conf.Attr{{Key: "power_wait", Value: "10"}, {Key: "plug", Value: "1,2,3"}}, 180 * time.Second},
		{"for each attempt", nil, []conf.Attr{{Key: "power_wait", Value: "10"}, {Key: "retry_on", Value: "5"}}, 180 * time.Second},
		{"fence_kdump waits by itself", kdump, nil, 180 * time.Second},
		{"fence_kdump is told", kdump, []conf.Attr{{Key: "timeout", Value: "300"}}, 420 * time.Second},
		{"an agent's own default", slow, nil, 120*time.Second + 2*282*time.Second},
		{"no overflow", nil, []conf.Attr{{Key: "delay", Value: "9223372036854775807"}, {Key: "power_wait", Value: "99999999"}, {Key: "retry_on", Value: "99999999"}}, 2*time.Minute + 30*24*time.Hour},
	} {
		if got := (line{attrs: c.attrs, meta: c.meta}).limit(2 * time.Minute); got != c.want {
			t.Errorf("%s: limit = %v; want %v", c.fact, got, c.want)
		}
	}
}

// A success after on of a fabric device leaves the node running with its disks.
func TestFabricOnIsNoFencing(t *testing.T) {
	scsi := &Metadata{Default: "off", Actions: []Action{{Name: "on", Automatic: true, OnTarget: true}, {Name: "off"}}, Parameters: []Parameter{{Name: "version", Type: "boolean"}}}
	run := func(words ...string) line {
		l := line{device: "scsi", agent: "fence_scsi", meta: scsi}
		for i := 0; i < len(words); i += 2 {
			l.attrs = append(l.attrs, conf.Attr{Key: words[i], Value: words[i+1]})
		}
		return l
	}
	for _, c := range []struct {
		fact  string
		lines []line
		at    int
		ok    bool
	}{
		{"off is its default", []line{run()}, 0, true},
		{"off, on", []line{run("action", "off"), run("action", "on")}, 1, false},
		{"it prints its version", []line{run("version", "1")}, 0, false},
		{"it does not", []line{run("version", "0")}, 0, true},
	} {
		if at, err := noFencing(c.lines); at != c.at || (err == nil) != c.ok {
			t.Errorf("%s: noFencing = %d, %v; want %d, %v", c.fact, at, err, c.at, c.ok)
		}
	}
}

func FuzzMetadata(f *testing.F) {
	files, _ := filepath.Glob("/usr/sbin/fence_[ks]*")
	for _, agent := range files {
		if out, err := exec.Command(agent, "-o", "metadata").Output(); err == nil {
			f.Add(out)
		}
	}
	f.Add([]byte(`<resource-agent><parameters><parameter name="action"><content default="OFF"/></parameter></parameters><actions><action name="on"/></actions></resource-agent>`))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := parseMetadata(text)
		if (m == nil) != (err != nil) {
			t.Fatalf("parseMetadata = %v, %v", m, err)
		}
		m.Fabric()
		m.translate([]conf.Attr{{Key: "port", Value: "1"}, {Key: "option", Value: "off"}, {Key: "blade", Value: "1"}})
		(line{meta: m}).limit(time.Minute)
	})
}
