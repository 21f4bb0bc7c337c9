package lab

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/lab/transcript"
)

var updatePage = flag.Bool("update", false, "write what the hosts print into docs/services.md")

const servicesPage = "../../../docs/services.md"

// section is what stands below a heading of docs/services.md.
func section(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile(servicesPage)
	if err != nil {
		t.Fatal(err)
	}
	_, below, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no %q", servicesPage, heading)
	}
	below, _, _ = strings.Cut(below, "\n## ")
	return below
}

// example is the configuration that a section shows.
func example(t *testing.T, heading string) string {
	t.Helper()
	_, xml, _ := strings.Cut(section(t, heading), "```xml\n")
	xml, _, found := strings.Cut(xml, "```")
	if !found {
		t.Fatalf("%s has no xml below %q", servicesPage, heading)
	}
	return xml
}

// prepared and configured say which commands of a section are typed: those before the
// configuration that it shows, or those after it.
const (
	prepared   = false
	configured = true
)

// follow runs the commands of a section of docs/services.md, and checks that they print the
// documented output.
func (s *story) follow(t *testing.T, heading string, after bool) {
	t.Helper()
	page, err := os.ReadFile(servicesPage)
	if err != nil {
		t.Fatal(err)
	}
	steps, err := transcript.Parse(string(page))
	if err != nil {
		t.Fatal(err)
	}
	lines, differing, typed := strings.Split(string(page), "\n"), map[int][]string{}, 0
	for i, step := range steps {
		above := "\n" + strings.Join(lines[:step.Line], "\n")
		above = above[strings.LastIndex(above, "\n## ")+1:]
		if !strings.HasPrefix(above, "## "+heading+"\n") || strings.Contains(above, "\n```xml\n") != after {
			continue
		}
		typed++
		if got := s.do(t, step); step.Shows(got) {
			continue
		} else if *updatePage {
			differing[i] = got
		} else {
			t.Errorf("%s:%d: %s# %s\nprints\n%s\nand not\n%s", servicesPage, step.Line, step.Where, step.Command, strings.Join(got, "\n"), strings.Join(step.Want, "\n"))
		}
	}
	if typed == 0 {
		t.Fatalf("%s has no commands there below %q", servicesPage, heading)
	}
	if err := transcript.Rewrite(servicesPage, steps, differing); err != nil {
		t.Fatal(err)
	}
}

// do runs a command and returns its output lines. It retries queries and refused commands for
// a while, because a cluster that has just started is not ready.
func (s *story) do(t *testing.T, step transcript.Step) []string {
	t.Helper()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		var out Output
		if step.Where == "you" {
			out = you(t, step.Command)
		} else {
			out = try(t, s.Host(step.Where), "bash", "-c", "exec 2>&1\n"+step.Command)
		}
		got := strings.Split(strings.TrimRight(out.Stdout, "\n"), "\n")
		again := out.Exit != 0 || strings.HasPrefix(step.Command, "clustat")
		if step.Shows(got) || !again || time.Since(began) > 30*time.Second {
			return got
		}
	}
}

// you runs a command on a client on the public link, outside the hosts.
func you(t *testing.T, command string) Output {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return Output{Command: command, Stdout: string(text), Exit: cmd.ProcessState.ExitCode()}
}
