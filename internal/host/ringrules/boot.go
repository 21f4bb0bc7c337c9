package ringrules

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Guide says how to stop a corosync that cmand did not start. No message advises that stop itself, because
// Pacemaker then shuts its guests down.
const Guide = "/usr/share/doc/fangnetz/from-pacemaker.md"

// unitDirs has systemd's persistent unit directories, by precedence.
var unitDirs = []string{"etc/systemd/system", "usr/local/lib/systemd/system", "usr/lib/systemd/system", "lib/systemd/system"}

// needsCorosync matches a dependency that starts corosync.service even if that is disabled.
var needsCorosync = regexp.MustCompile(`(?m)^(Requires|Wants|BindsTo)=(.* )?corosync\.service( |$)`)

// BootConflicts returns the sorted names of the enabled systemd services that start Pacemaker or a second corosync
// at the next boot.
func BootConflicts(root fs.FS) (names []string) {
	if _, err := fs.Stat(root, "run/systemd/system"); err != nil {
		return nil
	}
	_, err := fs.Stat(root, "etc/corosync/corosync.conf")
	corosyncCanStart := err == nil && unitText(root, "corosync") != ""
	links, _ := fs.Glob(root, "etc/systemd/system/*.target.wants/*.service") // the pattern is valid
	for _, link := range links {
		name := strings.TrimSuffix(path.Base(link), ".service")
		// At boot, systemd starts Pacemaker even if the corosync.service that it requires is masked.
		startsPacemaker := name == "pacemaker" && unitText(root, name) != ""
		startsCorosync := corosyncCanStart && (name == "corosync" || needsCorosync.MatchString(unitText(root, name)))
		if startsPacemaker || startsCorosync {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// unitText returns the unit file of a service, or "" if the service is masked or not installed.
func unitText(root fs.FS, name string) string {
	for _, dir := range unitDirs {
		if text, err := fs.ReadFile(root, path.Join(dir, name+".service")); err == nil {
			return string(text)
		}
	}
	return ""
}
