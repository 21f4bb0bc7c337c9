package app

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// BenchmarkServicesAtRest is what cmand itself takes of a node that runs its share of a
// cluster of 16 nodes and 1,000 services with five resources each: 1 % of a core and
// 64 MiB are the limits. The agents, which are scripts that do nothing, are left out.
// The other nodes are not there.
func BenchmarkServicesAtRest(b *testing.B) {
	const services, nodes, resources = 1000, 16, 5
	var rm strings.Builder
	rm.WriteString("<rm>")
	for i := range services {
		fmt.Fprintf(&rm, `<service name="s%d" autostart="%d" recovery="relocate">`, i, map[bool]int{true: 1}[i%nodes == 0])
		for k := range resources {
			fmt.Fprintf(&rm, `<script name="s%d-%d" file="DIR/s%[1]d-%[2]d"/>`, i, k)
		}
		rm.WriteString("</service>")
	}
	rm.WriteString("</rm>")
	s := newSingle(b, rm.String())
	s.path = s.dir + "/cmand" // as it is installed: tests are larger
	if out, err := exec.Command("go", "build", "-tags", "urfave_cli_no_docs", "-trimpath", "-ldflags", "-s -w", "-o", s.path, "fangnetz/cmd/cmand").CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	for i := range services {
		for k := range resources {
			if err := os.Symlink("/bin/true", fmt.Sprintf("%s/s%d-%d", s.dir, i, k)); err != nil {
				b.Fatal(err)
			}
		}
	}
	if err := errors.Join(os.MkdirAll(s.dir+"/run/services", 0o700), os.WriteFile(s.dir+"/run/services/settled", nil, 0o600)); err != nil { // as after a restart: all have been stopped once
		b.Fatal(err)
	}
	s.start()
	for i := 0; i < services; i += nodes {
		s.until(fmt.Sprint("service:s", i), cluster.Started)
	}
	const window = time.Minute // two checks of each resource
	for b.Loop() {
		before := s.processor()
		time.Sleep(window)
		b.ReportMetric(100*float64(s.processor()-before)/float64(window), "%core")
	}
	b.ReportMetric(s.memory("VmRSS"), "MiB")
	b.ReportMetric(s.memory("VmHWM"), "MiB-most")
}

// processor is the time that cmand has had, without its children's.
func (s *single) processor() time.Duration {
	s.t.Helper()
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.cmd.Process.Pid))
	if err != nil {
		s.t.Fatal(err)
	}
	var sum time.Duration
	for _, task := range tasks {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", s.cmd.Process.Pid, task.Name()))
		if err != nil {
			s.t.Fatal(err)
		}
		ns, err := strconv.ParseInt(strings.Fields(string(text))[0], 10, 64)
		if err != nil {
			s.t.Fatal(err)
		}
		sum += time.Duration(ns)
	}
	return sum
}

// memory is a value of proc_pid_status(5).
func (s *single) memory(key string) float64 {
	s.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	if err != nil {
		s.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), key+":")
	kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return kb / 1024
}
