package resource

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/conf"
)

// WithOCF returns the agents in a, plus the installed OCF agents that match the given XML element names.
// Agents are loaded on demand, because a host has over a hundred and each must be run to get its metadata.
func (a Agents) WithOCF(elements ...string) Agents {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(elements))) {
		if a.Find(name) != nil {
			continue
		}
		if t := ocfType(name); t != nil {
			a = append(slices.Clip(a), t)
		}
	}
	return a
}

// withOCF adds the OCF agents for the resource elements below <rm>.
func (a Agents) withOCF(rm conf.Element) Agents {
	var names []string
	for _, group := range rm.Elements() {
		for _, child := range group.Elements() {
			child.Walk(func(e conf.Element) { names = append(names, e.Name()) })
		}
	}
	return a.WithOCF(names...)
}

// ocfTypes caches the *Type of each ocfFile.
var ocfTypes sync.Map

// ocfFile identifies one version of an agent's file, and the element name that selected it.
type ocfFile struct {
	element, path string
	modified      time.Time
}

// ocfType returns the installed OCF agent that an element name selects, or nil. The name is AGENT or
// PROVIDER.AGENT. If it has no provider, the provider heartbeat is searched first.
func ocfType(element string) *Type {
	const providers = heartbeatRoot + "/resource.d"
	candidates := []string{"heartbeat/" + element, strings.Replace(element, ".", "/", 1)}
	others, _ := os.ReadDir(providers) // without the directory there are no agents
	for _, provider := range others {
		candidates = append(candidates, provider.Name()+"/"+element)
	}
	for _, candidate := range candidates {
		file := filepath.Join(providers, candidate)
		info, err := os.Stat(file)
		if err != nil || !info.Mode().IsRegular() || ocfProvider(file) == "" {
			continue
		}
		key := ocfFile{element, file, info.ModTime()}
		if t, ok := ocfTypes.Load(key); ok {
			return t.(*Type)
		}
		answer := ask(context.Background(), file, "PATH="+path, "OCF_ROOT="+heartbeatRoot)
		t, _, _ := parseMetadata(bytes.NewReader(answer.text))
		if t != nil {
			t.Name, t.Agent, t.Path = element, filepath.Base(file), file
			t.Parameters, t.Actions = ocfParameters(t.Parameters), ocfActions(t.Actions)
			ocfTypes.Store(key, t)
		}
		return t
	}
	return nil
}

// ocfProvider returns the provider of an OCF agent's path, and "" for any other path.
func ocfProvider(program string) string {
	if dir := filepath.Dir(program); filepath.Dir(dir) == heartbeatRoot+"/resource.d" {
		return filepath.Base(dir)
	}
	return ""
}

// ocfParameters converts an OCF agent's parameters, and adds "name" as the primary parameter. The defaults
// are cleared, because OCF agents apply their own. The unique flags are cleared too, because OCF requires only
// the combination of the flagged parameters to be unique.
func ocfParameters(listed []Parameter) []Parameter {
	all := []Parameter{{Name: "name", About: "Resource name", Primary: true}}
	for _, p := range listed {
		hasDefault := p.Default != nil && *p.Default != ""
		p.Required = p.Required && !hasDefault
		p.Primary, p.Unique, p.Reconfig, p.Default = false, false, false, nil
		if p.Name != "name" {
			all = append(all, p)
		}
	}
	return all
}

// ocfActions returns the actions start, stop and status for an OCF agent. status takes its timeout and
// interval from the agent's first monitor action.
func ocfActions(listed []Action) []Action {
	const defaultInterval = 30 // seconds
	find := func(name string) Action {
		if i := slices.IndexFunc(listed, func(a Action) bool { return a.Name == name }); i >= 0 {
			return listed[i]
		}
		return Action{Name: name}
	}
	monitor := find("monitor")
	return []Action{find("start"), find("stop"), {Name: "status", Timeout: monitor.Timeout, Interval: cmp.Or(monitor.Interval, defaultInterval)}}
}

// installedOCF runs an OCF agent that ocfType has found, and passes it the resource's attributes unchanged.
func (t *task) installedOCF() error {
	return t.heartbeat(heartbeat{provider: ocfProvider(t.call.Program), agent: filepath.Base(t.call.Program), depth: t.call.Depth,
		more: func(t *task) ([]conf.Attr, error) { return t.call.Attrs, nil }})
}
