package conf

import (
	"slices"
	"strings"
)

// dependencyCycles returns, for each service that depends on itself, the path that leads back to it.
func dependencyCycles(services []Service) map[string]string {
	depend := map[string]string{}
	for _, s := range services {
		if s.Depend != "" {
			depend[s.FullName()] = s.Depend
		}
	}
	cycles, visited := map[string]string{}, map[string]bool{"": true}
	for at := range depend {
		var path []string
		for ; !visited[at]; at = depend[at] {
			visited[at], path = true, append(path, at)
		}
		if start := slices.Index(path, at); start >= 0 {
			for _, name := range path[start:] {
				cycles[name] = cycleText(name, depend)
			}
		}
	}
	return cycles
}

// cycleText lists the cycle through a service, abbreviated if it is long.
func cycleText(name string, depend map[string]string) string {
	const longest = 8
	path := []string{name}
	for at := depend[name]; at != name; at = depend[at] {
		if len(path) == longest {
			path = append(path, "...")
			break
		}
		path = append(path, at)
	}
	return strings.Join(append(path, name), " > ")
}
