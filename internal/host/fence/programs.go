package fence

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// packages maps a program to its package names on Debian and on Red Hat. It covers the helper programs
// that agents run, and the agents that are packaged separately. The agents' packages do not pull in all
// of these.
var packages = map[string][2]string{
	"fence_virt":   {"fence-virt", "fence-virt"},
	"fence_xvm":    {"fence-virt", "fence-virt"},
	"gnutls-cli":   {"gnutls-bin", "gnutls-utils"},
	"ipmitool":     {"ipmitool", "ipmitool"},
	"mpathpersist": {"multipath-tools", "device-mapper-multipath"},
	"sbd":          {"sbd", "sbd"},
	"sg_persist":   {"sg3-utils", "sg3_utils"},
	"sg_turs":      {"sg3-utils", "sg3_utils"},
	"snmpget":      {"snmp", "net-snmp-utils"},
	"snmpset":      {"snmp", "net-snmp-utils"},
	"snmpwalk":     {"snmp", "net-snmp-utils"},
	"ssh":          {"openssh-client", "openssh-clients"},
	"telnet":       {"telnet", "telnet"},
}

// InstallCommand returns the shell command that installs a helper program or an agent.
func InstallCommand(program string) string {
	program = filepath.Base(program)
	p, ok := packages[program]
	switch {
	case ok:
	case strings.HasPrefix(program, "fence_"):
		// Debian 13 has one package per agent, Ubuntu has two, and fence-agents-all lacks several agents.
		single := strings.ReplaceAll(strings.Replace(program, "fence_", "fence-agents-", 1), "_", "-")
		p = [2]string{single + " || apt-get install fence-agents || apt-get install fence-agents-base fence-agents-extra", "/usr/sbin/" + program}
	default:
		return "apt-cache search " + program + " || dnf provides '*/" + program + "'"
	}
	return fmt.Sprintf("apt-get install %s || dnf install %s", p[0], p[1])
}

// programs returns the paths of the helper programs that the fence agent runs when it is invoked with l's
// parameters. The agent has a parameter for each program, such as telnet_path.
func (l line) programs() []string {
	if l.meta == nil {
		return nil
	}
	var all []string
	for _, p := range l.meta.Parameters {
		path, given := l.value(p.Name)
		if !given {
			path = p.Default
		}
		name, is := strings.CutSuffix(p.Name, "_path")
		dir := filepath.Base(filepath.Dir(path))
		if is && !p.Deprecated && filepath.IsAbs(path) && (dir == "bin" || dir == "sbin") && l.starts(name) {
			all = append(all, path)
		}
	}
	return all
}

// starts reports whether the fence agent runs a helper program when it is invoked with l's parameters.
// program is the name of a parameter without the suffix _path.
func (l line) starts(program string) bool {
	has := func(name string) bool { return l.meta.parameter(name) != nil }
	switch program {
	case "telnet":
		return !l.isOn("ssh")
	case "ssh":
		return l.isOn("ssh") || !has("telnet_path")
	case "sudo":
		return l.isOn("use_sudo")
	case "gnutlscli":
		// Only fence_ilo, recognized by ribcl_version, runs gnutls-cli. Other agents that have the
		// parameter gnutlscli_path use a library.
		return has("ribcl_version")
	case "vgs":
		_, given := l.value("devices") // fence_scsi runs vgs only if no devices are listed
		return !given
	}
	return true
}

// programs warns about helper programs that the agent of a fencedevice needs and this host lacks.
func (r *report) programs(fd conf.FenceDevice, runs []line) {
	var missing []string
	for _, l := range runs {
		for _, path := range l.programs() {
			if _, err := exec.LookPath(path); err != nil && !slices.Contains(missing, path) {
				missing = append(missing, path)
				r.add(conf.Warning, "", "", fd.Name, "fencedevice %q: %s runs %s, which is not installed, so this host cannot fence with it", fd.Name, l.name(), path)
				r.found[len(r.found)-1].Command = InstallCommand(path)
			}
		}
	}
}
