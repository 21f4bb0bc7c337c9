package resource

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MissingOCF returns a message if t is an RHCS resource type, such as mysql, that needs an OCF agent which is
// not installed below the directory root. Otherwise it returns "".
func (t *Type) MissingOCF(root string) string {
	h, ok := heartbeats[t.Name]
	if !ok || t.Path != "" || missingFile(filepath.Join(root, heartbeatRoot, "resource.d/heartbeat", h.agent)) == "" {
		return ""
	}
	return fmt.Sprintf("<%s> needs %s, which is not installed; install resource-agents", t.Name, h)
}

// MissingProgram is an agent or script that cannot run on a host.
type MissingProgram struct {
	Problem string
	Script  string // path of the script; empty for an agent
}

// Missing describes the agents and scripts that a service needs and this host lacks. All paths are looked
// up below the directory root. Scripts on file systems that the cluster mounts are not checked.
func (t *Tree) Missing(root, service string) (missing []MissingProgram) {
	group := t.group(service)
	if group == nil {
		return nil
	}
	for _, name := range group.unserved {
		missing = append(missing, MissingProgram{Problem: fmt.Sprintf("no agent for <%s> is installed in %s or %s/resource.d", name, AgentDir, heartbeatRoot)})
	}
	for _, p := range inStartOrder(group.Children) {
		if why := p.Resource.Type.MissingOCF(root); why != "" {
			missing = append(missing, MissingProgram{Problem: why})
		}
		if file, _ := p.Attr("file"); p.Resource.Type.Name == "script" {
			if why := unusableScript(root, file); why != "" && !t.mountsPath(root, file) {
				missing = append(missing, MissingProgram{why, file})
			}
		}
	}
	return missing
}

// mountsPath reports whether file, or its target if it is a symbolic link, is below a resource's mount
// point.
func (t *Tree) mountsPath(root, file string) bool {
	target, _ := os.Readlink(filepath.Join(root, file)) // target is empty unless the file is a symbolic link.
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(file), target)
	}
	return slices.ContainsFunc(inStartOrder(t.Groups), func(p *TreeNode) bool {
		dir, mounts := p.Attr("mountpoint")
		dir = filepath.Clean(dir) + "/"
		return mounts && (strings.HasPrefix(file, dir) || strings.HasPrefix(target, dir))
	})
}

// unusableScript returns the reason why a script below the directory root cannot run, or "".
func unusableScript(root, file string) string {
	if !filepath.IsAbs(file) || unitFor(root, file) != "" {
		return ""
	}
	info, err := os.Stat(filepath.Join(root, file))
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && InitName(file) != "":
		return fmt.Sprintf("%s does not exist, and neither does %s.service", file, InitName(file))
	case missing:
		return file + " does not exist"
	case err == nil && (!info.Mode().IsRegular() || info.Mode()&0o111 == 0):
		return file + " is not executable"
	case err == nil && filepath.Join("/", root) == "/":
		return missingInterpreter(file)
	}
	return ""
}

func missingInterpreter(script string) string {
	f, err := os.Open(script)
	if err != nil {
		return ""
	}
	defer f.Close()
	var interpreter string
	if _, err := fmt.Fscanf(io.LimitReader(f, 256), "#!%s", &interpreter); err != nil {
		return ""
	}
	if system := slices.Contains([]string{"/bin", "/usr/bin"}, filepath.Dir(interpreter)); system && missingFile(interpreter) != "" {
		return script + " needs " + interpreter + ", which does not exist"
	}
	return ""
}
