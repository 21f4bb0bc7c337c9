package conf

import (
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// checkStartOrder reports and drops the entries of `after` that name no service or close a cycle. A node that
// already has such a file can therefore run it.
func (r *reader) checkStartOrder(c *Config, elements map[string]*etree.Element) {
	if !slices.ContainsFunc(c.Services, func(s Service) bool { return len(s.After) > 0 }) {
		return
	}
	services := c.ServicesByName()
	acyclic := map[string]bool{}
	for i := range c.Services {
		s := &c.Services[i]
		name, e := s.FullName(), elements[s.FullName()]
		s.After = slices.DeleteFunc(slices.Clone(s.After), func(before string) bool {
			if services[before] == nil {
				r.ignore(e, "after", "%s starts after %q, which does not exist: expected full names with commas, such as vm:dc,vm:db", name, before)
				return true
			}
			if reachesNoCycle(services, before, acyclic) {
				return false
			}
			path := pathBack(services, before, name, map[string]bool{})
			if path != nil {
				r.unstartable(e, "after", "%s starts after itself (%s); remove one after or depend", name, pathText(append(path, name)))
			}
			return path != nil
		})
	}
}

// earlier returns the names of the services that start before s, which may be nil.
func (s *Service) earlier() []string {
	if s == nil {
		return nil
	}
	return append(slices.Clip(s.After), s.Depend)
}

// reachesNoCycle keeps the check of a valid file linear. `known` caches its results.
func reachesNoCycle(services map[string]*Service, name string, known map[string]bool) bool {
	if _, visited := known[name]; !visited {
		known[name] = false
		known[name] = !slices.ContainsFunc(services[name].earlier(), func(next string) bool { return !reachesNoCycle(services, next, known) })
	}
	return known[name]
}

// pathBack returns a path from one service to another through `after` and `depend`, with its end first, or nil.
func pathBack(services map[string]*Service, from, to string, visited map[string]bool) []string {
	if from == to {
		return []string{to}
	}
	if visited[from] {
		return nil
	}
	visited[from] = true
	for _, next := range services[from].earlier() {
		if path := pathBack(services, next, to, visited); path != nil {
			return append(path, from)
		}
	}
	return nil
}

// pathText formats a result of pathBack, abbreviated if it is long.
func pathText(path []string) string {
	const longest = 8
	if slices.Reverse(path); len(path) > longest+1 {
		path = slices.Replace(path, longest, len(path)-1, "...")
	}
	return strings.Join(path, " > ")
}
