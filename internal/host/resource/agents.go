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

// Agents are the types that are known on a node, sorted by name without regard
// to case; those that no release of the original had come last.
type Agents []*Type

// Folder is where agents are installed.
const Folder = "/usr/share/cluster"

// shipped is the metadata of the agents that RHEL had, and of those that came
// later, by the name of the agent's file.
//
//go:embed agents
var shipped embed.FS

// isLater reports whether the metadata is ours, and of a type that no RHEL had.
func (t *Type) isLater() bool { return t.Path == "" && t.Name == "bind-mount" }

// Shipped returns the types whose metadata we know without any agent, as a
// release of the original had them (services, "RHEL 5 and 3.0").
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

// Known are the agents in a folder, if there is one, and what RHEL had for all other types.
// hung says which agents did not end when they were asked.
func Known(ctx context.Context, folder string) (all Agents, hung []string, err error) {
	own, err := Shipped(cluster.Release318)
	if err != nil {
		return nil, nil, err
	}
	installed, notes, err := Installed(ctx, folder)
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

// Find returns the type of that name, without regard to case, or nil.
func (a Agents) Find(name string) *Type {
	for _, t := range a {
		if strings.EqualFold(t.Name, name) {
			return t
		}
	}
	return nil
}

// Over returns a with those types of below that a does not have.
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

// Note is something that the original said while it looked for agents.
type Note struct {
	Text    string
	Warning bool // it went to stderr
	Hung    bool // the original did not say it: an agent did not end
}

// Installed asks each agent in a folder for its metadata (services, "Finding
// agents"): each file that may be executed, in the order of the folder. Those
// that print none are passed over. So are the fence agents' own programs, which
// lie in Folder today: fence_scsi_check_hardreboot resets the host.
func Installed(ctx context.Context, folder string) (Agents, []Note, error) {
	d, err := os.Open(folder)
	if err != nil {
		return nil, nil, err
	}
	defer d.Close()
	entries, err := d.ReadDir(-1) // unsorted
	if err != nil {
		return nil, nil, err
	}
	var (
		all   Agents
		notes []Note
		files []string
	)
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(folder, e.Name()))
		if err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 || strings.HasSuffix(e.Name(), "~") || strings.HasPrefix(e.Name(), "fence_") {
			continue
		}
		if ext := filepath.Ext(e.Name()); strings.HasPrefix(ext, ".rpm") {
			notes = append(notes, Note{Text: fmt.Sprintf("Warning: Ignoring %s/%s: Bad extension %s", folder, e.Name(), ext), Warning: true})
			continue
		}
		files = append(files, e.Name())
	}
	answers := askAll(ctx, folder, files)
	if ctx.Err() != nil { // of the others it is not known which there are
		return nil, nil, context.Cause(ctx)
	}
	for i, name := range files {
		path := filepath.Join(folder, name)
		notes = append(notes, Note{Text: fmt.Sprintf("Loading resource rule from %s/%s", folder, name)})
		if answers[i].hung {
			notes = append(notes, Note{Text: path + " meta-data did not finish; fix or remove the agent", Warning: true, Hung: true})
		}
		t, said, err := parseMetadata(bytes.NewReader(answers[i].text))
		if err != nil {
			continue
		}
		for _, s := range said {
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
	askTime     = 10 * time.Second // for an agent to print its metadata
	askAtOnce   = 8
	maxMetadata = 1 << 20 // bytes
)

// answer is what an agent printed when it was asked for its metadata.
type answer struct {
	text []byte
	hung bool // it had to be ended
}

// askAll asks agents side by side: one that hangs holds up no other.
func askAll(ctx context.Context, folder string, files []string) []answer {
	return wait.Map(files, askAtOnce, func(name string) answer { return ask(ctx, filepath.Join(folder, name)) })
}

// lastMetadata has the latest complete output of each agent, by path.
var lastMetadata sync.Map

// ask runs an agent for its metadata; what it says counts whatever its exit status is. An agent
// that times out keeps its previous metadata, so that its resources do not become unknown on a busy host.
// Without env, the agent inherits the caller's environment.
func ask(ctx context.Context, path string, env ...string) answer {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	cmd, out := exec.Command(path, "meta-data"), proc.Head(maxMetadata)
	cmd.Stdout, cmd.Env = untilFull{out}, env
	timedOut := proc.ExitCode(proc.Run(ctx, cmd)) < 0 && ctx.Err() != nil
	a := answer{[]byte(out.String()), timedOut || out.Truncated()}
	if !a.hung {
		lastMetadata.Store(path, a.text)
	} else if last, ok := lastMetadata.Load(path); ok && timedOut {
		a.text = last.([]byte)
	}
	return a
}

// untilFull closes the pipe of a program that prints without end, instead of awaiting its timeout.
type untilFull struct{ *proc.Buffer }

func (w untilFull) Write(p []byte) (int, error) {
	if w.Truncated() {
		return 0, io.ErrShortWrite
	}
	return w.Buffer.Write(p)
}
