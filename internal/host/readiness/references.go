package readiness

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// rule checks one kind of host resource that a VM definition can refer to.
type rule struct {
	subject string // value of Problem.Check for the problems that the rule finds
	check   func(c *vmCheck, ctx context.Context, v domxml.Value)
}

// rules are keyed by the path of an element or @attribute in the domain XML, as normalized by kindOf. They
// follow libvirt's domaincommon.rng.
var rules = map[string]rule{
	"os/loader":         exists("disks", "firmware"),
	"os/kernel":         exists("disks", "kernel"),
	"os/initrd":         exists("disks", "initrd"),
	"os/shim":           exists("disks", "shim"),
	"os/dtb":            exists("disks", "device tree"),
	"os/acpi/table":     exists("disks", "ACPI table"),
	"os/nvram":          {"disks", (*vmCheck).variableStore},
	"os/nvram@template": {"disks", (*vmCheck).variableTemplate},

	"os/varstore@path":     {"disks", (*vmCheck).variableStore},
	"os/varstore@template": {"disks", (*vmCheck).variableTemplate},

	"sysinfo/entry@file":    exists("devices", "fw_cfg file"),
	"blkiotune/device/path": exists("disks", "throttled device"),
	"lease/target@path":     exists("disks", "lease file"),
	"pstore/path":           created("pstore"),

	"disk/source@path":             exists("disks", "vhost-user socket"),
	"disk/source/host@socket":      exists("disks", "disk socket"),
	"disk/source/config@file":      exists("disks", "configuration file"),
	"disk/source/knownHosts@path":  exists("disks", "known hosts file"),
	"disk/source/identity@keyfile": exists("disks", "SSH key"),
	"disk/source@namespace":        {"disks", (*vmCheck).nvmeDisk},
	"disk/source/reservations/source@path": {"disks", func(c *vmCheck, ctx context.Context, v domxml.Value) {
		if v.Attr("..", "managed") != "yes" {
			c.file(ctx, "reservation helper socket", v.Text)
		}
	}},
	"filesystem/binary@path":   exists("disks", "program"),
	"filesystem/source@socket": exists("disks", "virtiofs socket"),
	"filesystem/source@file":   exists("disks", "file system image"),
	"filesystem/source@dev":    exists("disks", "file system device"),

	"char/source@path":    {"devices", (*vmCheck).characterPath},
	"char/source@service": {"devices", (*vmCheck).characterPort},
	"char/log@file":       created("log"),

	"interface/source@path":             {"bridges", (*vmCheck).socket},
	"interface/source@dev":              {"bridges", (*vmCheck).interfaceDevice},
	"interface/source@port":             {"bridges", (*vmCheck).interfacePort},
	"interface/portForward/range@start": {"bridges", (*vmCheck).forwardedPorts},
	"interface/target@managed":          {"bridges", (*vmCheck).existingTap},
	"interface/script@path":             exists("bridges", "interface script"),
	"interface/downscript@path":         exists("bridges", "interface script"),
	"interface/backend@tap":             exists("bridges", "tap device"),
	"interface/backend@vhost":           exists("bridges", "vhost device"),
	"interface/backend@logFile":         created("log"),
	"interface/backend@type":            programFor("passt", "passt"),
	"interface/rom@file":                exists("devices", "ROM file"),

	"hostdev@type":             {"devices", (*vmCheck).hostDeviceType},
	"hostdev/rom@file":         exists("devices", "ROM file"),
	"hostdev/source/block":     exists("devices", "block device"),
	"hostdev/source/char":      exists("devices", "character device"),
	"hostdev/source/host@name": {"disks", (*vmCheck).iscsiDevice},

	"graphics@port":                       {"devices", (*vmCheck).consolePort},
	"graphics@tlsPort":                    {"devices", (*vmCheck).consolePort},
	"graphics@websocket":                  {"devices", (*vmCheck).consolePort},
	"graphics@socket":                     created("socket"),
	"graphics/listen@socket":              created("socket"),
	"graphics@xauth":                      exists("devices", "X authority file"),
	"graphics/gl@rendernode":              exists("devices", "render node"),
	"video/model/acceleration@rendernode": exists("devices", "render node"),
	"audio@path":                          created("audio"),
	"audio/input@dev":                     {"devices", (*vmCheck).audioDevice},
	"audio/output@dev":                    {"devices", (*vmCheck).audioDevice},
	"input/source@dev":                    exists("devices", "input device"),
	"input/source@evdev":                  exists("devices", "input device"),
	"smartcard/database":                  exists("devices", "certificate database"),
	"shmem/server@path":                   exists("devices", "ivshmem socket"),
	"memory/source/path":                  exists("devices", "memory file"),
	"rng/backend":                         exists("devices", "entropy source"),
	"tpm/backend/device@path":             exists("devices", "TPM device"),
	"tpm/backend@type":                    programFor("emulator", "swtpm", "swtpm_setup"),
	"tpm/backend/source@path": {"devices", func(c *vmCheck, ctx context.Context, v domxml.Value) {
		// Only an external TPM is checked, because cmand supplies the state of an emulated one.
		if v.Attr("..", "type") == "external" {
			c.file(ctx, "TPM socket", v.Text)
		}
	}},
	"vsock/cid@address":   fixed("vsock device", "/dev/vhost-vsock"),
	"vsock/cid@auto":      fixed("vsock device", "/dev/vhost-vsock"),
	"launchSecurity@type": {"devices", (*vmCheck).notChecked},

	"vcpu@cpuset":                {"processors", (*vmCheck).pinnedCPUs},
	"cputune/vcpupin@cpuset":     {"processors", (*vmCheck).pinnedCPUs},
	"cputune/emulatorpin@cpuset": {"processors", (*vmCheck).pinnedCPUs},
	"cputune/iothreadpin@cpuset": {"processors", (*vmCheck).pinnedCPUs},
	"cputune/cachetune@vcpus":    fixed("resource control directory", "/sys/fs/resctrl/info"),
	"cputune/memorytune@vcpus":   fixed("resource control directory", "/sys/fs/resctrl/info"),
	"vcpu@placement":             programFor("auto", "numad"),
	"numatune/memory@placement":  programFor("auto", "numad"),
	"numatune/memory@nodeset":    {"processors", (*vmCheck).numaNodes},
	"numatune/memnode@nodeset":   {"processors", (*vmCheck).numaNodes},
	"memory/source/nodemask":     {"processors", (*vmCheck).numaNodes},
	"memory/source/pagesize":     {"devices", (*vmCheck).devicePages},
}

// needsNoRule matches the XML locations (from kindOf) whose values can look like a file path but need no
// rule, because another step checks them or because they do not refer to the host.
var needsNoRule = regexp.MustCompile(`^(name|title|description|emulator|resource/partition|os/(cmdline|init.*|root)|bootloader_args|` +
	`(sysinfo|seclabel)\b.*|.*/seclabel\b.*|char@tty|char/(target@name|source@channel)|filesystem/(source|target)@dir|graphics@passwd|` +
	`disk/(source@(file|dev|dir|name|query|volume)|source/cookies/.*|mirror\b.*|serial|vendor|product))$`)

var (
	characterDevice = regexp.MustCompile(`^(serial|parallel|console|channel|redirdev|smartcard|rng/backend)(/(source|log|target)@|@tty)`)
	imageLayer      = regexp.MustCompile(`^(disk|os/nvram)(/backingStore|/source/dataStore)*/source`)
)

// kindOf returns the key in rules for the location of a value in the XML. Locations with the same syntax,
// such as the sources of all character devices, get the same key.
func kindOf(path string) string {
	path = strings.TrimPrefix(path, "devices/")
	if !strings.Contains(path, "/source") && !strings.Contains(path, "/log@") && !strings.Contains(path, "/target@") && !strings.HasSuffix(path, "@tty") {
		return path // Most values need no rewriting, so they skip the slow regular expressions.
	}
	return imageLayer.ReplaceAllString(characterDevice.ReplaceAllString(path, "char$2"), "disk/source")
}

// references applies the rules to every value in the definition. A value that looks like a host path and
// has no rule is reported as not checked.
func (c *vmCheck) references(ctx context.Context) {
	values, foreign := c.document.Values()
	for _, v := range values {
		kind := kindOf(v.Path)
		if r, ok := rules[kind]; ok {
			c.subject = r.subject
			r.check(c, ctx, v)
		} else if filepath.IsAbs(v.Text) && !needsNoRule.MatchString(kind) {
			c.subject = "devices"
			c.notChecked(ctx, v)
		}
	}
	c.subject = "devices"
	// For elements in other XML namespaces, report only the location, because the values can be secrets.
	for _, path := range foreign {
		c.add(need("element", path), cluster.Unchecked, "virsh dumpxml "+quote(c.svc.Name), causeUnknownElement, path)
	}
}

func (c *vmCheck) notChecked(_ context.Context, v domxml.Value) {
	n := need("reference", v.Text+" in "+strings.TrimPrefix(v.Path, "devices/"))
	c.add(n, cluster.Unchecked, "virsh dumpxml "+quote(c.svc.Name), causeUnknownReference, n.Name)
}

// exists returns the rule for a file that QEMU opens, and that must therefore exist.
func exists(subject, kind string) rule {
	return rule{subject, func(c *vmCheck, ctx context.Context, v domxml.Value) {
		if filepath.IsAbs(v.Text) {
			c.file(ctx, kind, v.Text)
		} else {
			c.notChecked(ctx, v)
		}
	}}
}

// fixed returns the rule for a setting that, whatever its value, makes the VM need the file at the given
// path.
func fixed(kind, path string) rule {
	return rule{"devices", func(c *vmCheck, ctx context.Context, _ domxml.Value) { c.file(ctx, kind, path) }}
}

// created returns the rule for a file that libvirt or QEMU creates. Only its directory must exist.
func created(kind string) rule {
	return rule{"devices", func(c *vmCheck, ctx context.Context, v domxml.Value) { c.directory(ctx, kind, v.Text) }}
}

// programFor returns the rule for a setting that makes libvirt run the given programs if the setting has
// the given value.
func programFor(value string, programs ...string) rule {
	return rule{"devices", func(c *vmCheck, ctx context.Context, v domxml.Value) {
		for _, program := range programs {
			if v.Text == value && !c.program(ctx, program) {
				return
			}
		}
	}}
}

// privateDirectory matches the directories that libvirt creates for each run of a domain.
var privateDirectory = regexp.MustCompile(`^(/var/lib|/run|/var/run)/libvirt/qemu/(domain-|channel/)`)

// directory checks that the directory in which the given file will be created exists.
func (c *vmCheck) directory(ctx context.Context, kind, file string) {
	if filepath.IsAbs(file) && !privateDirectory.MatchString(file) {
		dir := filepath.Dir(file)
		c.require(c.stat(ctx, dir), need(kind+" directory", dir), "mkdir -p "+quote(dir))
	}
}

// packages maps a program to its package, where the two names differ.
var packages = map[string]string{"swtpm": "swtpm-tools", "swtpm_setup": "swtpm-tools"}

func (c *vmCheck) program(ctx context.Context, name string) bool {
	for _, dir := range []string{"/usr/bin/", "/usr/local/bin/", "/usr/sbin/", "/usr/local/sbin/"} {
		if c.stat(ctx, dir+name) == nil {
			return true
		}
	}
	pkg := cmp.Or(packages[name], name)
	c.add(need("program", name), cluster.Blocker, "apt-get install "+pkg+" || dnf install "+pkg, causeNoProgram, name)
	return false
}

func (c *vmCheck) variableStore(ctx context.Context, v domxml.Value) {
	c.directory(ctx, "UEFI variable", v.Text)
}

// variableTemplate requires the UEFI variable template only if the VM's variable store is missing on this
// node. libvirt then creates the store from the template, as it does in a migration.
func (c *vmCheck) variableTemplate(ctx context.Context, v domxml.Value) {
	nvram := c.domain.OS.NVRAM
	store := cmp.Or(strings.TrimSpace(nvram.File), nvram.Source.File)
	if store == "" && nvram.Image() == "" {
		store = "/var/lib/libvirt/qemu/nvram/" + c.svc.Name + "_VARS.fd"
	}
	if store != "" && errors.Is(c.stat(ctx, store), Missing) {
		c.file(ctx, "UEFI variable template", v.Text)
	}
}

func (c *vmCheck) characterPath(ctx context.Context, v domxml.Value) {
	switch v.Attr("..", "type") {
	case "", "pty": // the path is left over from the last run
	case "dev":
		c.file(ctx, "character device", v.Text)
	case "file":
		c.directory(ctx, "log", v.Text)
	case "pipe": // QEMU accepts either one pipe or a pair named .in and .out
		if c.stat(ctx, v.Text+".in") != nil {
			c.file(ctx, "pipe", v.Text)
		}
	case "unix":
		c.socket(ctx, v)
	default:
		c.notChecked(ctx, v)
	}
}

// socket checks the <source> of a UNIX socket.
func (c *vmCheck) socket(ctx context.Context, v domxml.Value) {
	switch mode := v.Attr(".", "mode"); {
	case mode == "bind", mode == "server":
		c.directory(ctx, "socket", v.Text)
	case v.Attr("reconnect", "enabled") != "yes":
		c.file(ctx, "socket", v.Text)
	}
}

// audioDevice checks that an OSS device exists. ALSA devices have names instead of paths, and are
// skipped.
func (c *vmCheck) audioDevice(ctx context.Context, v domxml.Value) {
	if filepath.IsAbs(v.Text) {
		c.file(ctx, "audio device", v.Text)
	}
}
