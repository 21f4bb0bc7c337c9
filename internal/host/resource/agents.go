package resource

import (
	"bytes"
	"context"
	"embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// Agents lists the resource types that are known on a node, sorted by name and ignoring case. Built-in
// types that are newer than RHCS come last.
type Agents []*Type

// AgentDir is the directory in which resource agents are installed.
const AgentDir = "/usr/share/cluster"

// shipped holds the metadata of the RHEL resource agents and of newer agents that no RHEL release had. Each
// file is named after its agent's file.
//
//go:embed agents
var shipped embed.FS

// isLater reports whether t is a built-in type that no RHEL release had.
func (t *Type) isLater() bool { return t.Path == "" && t.Name == "bind-mount" }

// Shipped returns the types whose metadata is built in, as they were in the given RHCS release
// (docs/dev/rhcs/services.md, "RHEL 5 and 3.0").
func Shipped(release cluster.Release) (Agents, error) {
	files, err := shipped.ReadDir("agents")
	if err != nil {
		return nil, err
	}
	var all Agents
	for _, f := range files {
		text, err := shipped.ReadFile("agents/" + f.Name())
		if err != nil {
			return nil, err
		}
		t, _, err := parseMetadata(bytes.NewReader(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		t.Agent = strings.TrimSuffix(f.Name(), ".metadata")
		t.addHelp()
		if release == cluster.Release2 && !t.asRHEL5() {
			continue
		}
		if release == cluster.Release318 {
			t.later = later[t.Name]
		}
		all = append(all, t)
	}
	all.sort()
	return all, nil
}

// Known returns the agents that are installed in the given directory, which need not exist, plus the built-in
// metadata for all other types. `hung` has a message for each agent that did not finish printing its
// metadata.
func Known(ctx context.Context, dir string) (all Agents, hung []string, err error) {
	own, err := Shipped(cluster.Release318)
	if err != nil {
		return nil, nil, err
	}
	installed, notes, err := Installed(ctx, dir)
	if err != nil && !os.IsNotExist(err) {
		return own, nil, err
	}
	for _, n := range notes {
		if n.Hung {
			hung = append(hung, n.Text)
		}
	}
	return installed.Over(own), hung, nil
}

func (a Agents) sort() {
	slices.SortStableFunc(a, func(x, y *Type) int {
		if l, m := x.isLater(), y.isLater(); l != m {
			if l {
				return 1
			}
			return -1
		}
		return strings.Compare(strings.ToLower(x.Name), strings.ToLower(y.Name))
	})
}

// Find returns the type with the given name, ignoring case, or nil.
func (a Agents) Find(name string) *Type {
	for _, t := range a {
		if strings.EqualFold(t.Name, name) {
			return t
		}
	}
	return nil
}

// Over merges two lists of types. If both have a type with the same name, the receiver's type is used.
func (a Agents) Over(below Agents) Agents {
	all := slices.Clone(a)
	for _, t := range below {
		if a.Find(t.Name) == nil {
			all = append(all, t)
		}
	}
	all.sort()
	return all
}

// Note is a message about loading the agents, in the wording of RHCS.
type Note struct {
	Text    string
	Warning bool // the message belongs on stderr
	Hung    bool // an agent did not finish printing its metadata; RHCS had no such message
}

// Installed runs each executable file in the given directory to get its metadata, in directory order
// (docs/dev/rhcs/services.md, "Finding agents"). Files that print no metadata are skipped. Files named
// fence_* are never run: current fence agent packages install programs in /usr/share/cluster, and
// fence_scsi_check_hardreboot would reset the host.
func Installed(ctx context.Context, dir string) (Agents, []Note, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, nil, err
	}
	defer d.Close()
	entries, err := d.ReadDir(-1) // Unlike os.ReadDir, this keeps the directory order.
	if err != nil {
		return nil, nil, err
	}
	var (
		all   Agents
		notes []Note
		files []string
	)
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(dir, e.Name()))
		if err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 || strings.HasSuffix(e.Name(), "~") || strings.HasPrefix(e.Name(), "fence_") {
			continue
		}
		if ext := filepath.Ext(e.Name()); strings.HasPrefix(ext, ".rpm") {
			notes = append(notes, Note{Text: fmt.Sprintf("Warning: Ignoring %s/%s: Bad extension %s", dir, e.Name(), ext), Warning: true})
			continue
		}
		files = append(files, e.Name())
	}
	answers := askAll(ctx, dir, files)
	if ctx.Err() != nil { // After a cancellation, the list of agents would be incomplete.
		return nil, nil, context.Cause(ctx)
	}
	for i, name := range files {
		path := filepath.Join(dir, name)
		notes = append(notes, Note{Text: fmt.Sprintf("Loading resource rule from %s/%s", dir, name)})
		if answers[i].hung {
			notes = append(notes, Note{Text: path + " meta-data did not finish; fix or remove the agent", Warning: true, Hung: true})
		}
		t, output, err := parseMetadata(bytes.NewReader(answers[i].text))
		if err != nil {
			continue
		}
		for _, s := range output {
			notes = append(notes, Note{Text: s})
		}
		switch {
		case t == nil:
		case strings.EqualFold(t.Name, "action"):
			notes = append(notes, Note{Text: "Error: Resource type '" + t.Name + "' is reserved", Warning: true})
		case all.Find(t.Name) != nil:
			notes = append(notes, Note{Text: "Error storing " + t.Name + ": Duplicate", Warning: true})
		default:
			t.Agent, t.Path = name, path
			all = append(all, t)
		}
	}
	all.sort()
	return all, notes, nil
}

const (
	askTime     = 10 * time.Second // timeout for an agent to print its metadata
	askAtOnce   = 8
	maxMetadata = 1 << 20 // bytes
)

// answer is the output of an agent's meta-data action.
type answer struct {
	text []byte
	hung bool // the agent timed out or printed too much
}

// askAll runs the agents in parallel, so that one that hangs does not delay the others.
func askAll(ctx context.Context, dir string, files []string) []answer {
	return wait.Map(files, askAtOnce, func(name string) answer { return ask(ctx, filepath.Join(dir, name)) })
}

// lastMetadata holds the latest complete output of each agent, keyed by path.
var lastMetadata sync.Map

// ask runs an agent to get its metadata. The output is used regardless of the exit status. An agent that
// times out keeps its previous metadata, so that its resources do not become unknown on a busy host. If env
// is empty, the agent inherits the caller's environment.
func ask(ctx context.Context, path string, env ...string) answer {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	cmd, out := exec.Command(path, "meta-data"), proc.Head(maxMetadata)
	cmd.Stdout, cmd.Env = untilFull{out}, env
	timedOut := proc.ExitCode(proc.Run(ctx, cmd)) < 0 && ctx.Err() != nil
	a := answer{[]byte(out.Raw()), timedOut || out.Truncated()}
	if !a.hung {
		lastMetadata.Store(path, a.text)
	} else if last, ok := lastMetadata.Load(path); ok && timedOut {
		a.text = last.([]byte)
	}
	return a
}

// untilFull is a writer that fails once its buffer is full. That closes the pipe of a program that prints
// endlessly, without waiting for its timeout.
type untilFull struct{ *proc.Buffer }

func (w untilFull) Write(p []byte) (int, error) {
	if w.Truncated() {
		return 0, io.ErrShortWrite
	}
	return w.Buffer.Write(p)
}
