package storage

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/proc"
)

// cephDriver handles the RBD disks whose key libvirt stores in a file, if the Ceph client is installed.
// That file has the format of Ceph's keyfile option, so the key never passes through cmand.
type cephDriver struct{}

func (cephDriver) name() string { return "ceph" }

const (
	// CephProgram is the client that probes a pool.
	CephProgram = "/usr/bin/rados"
	secretsDir  = "/etc/libvirt/secrets"
	// cephTimeout is shorter than the time that a stop waits for storage to respond, so that a VM can be
	// moved off a node that has lost its connection to Ceph.
	cephTimeout = 4 * time.Second
)

// CephClient holds the settings with which a VM logs in to a Ceph pool.
type CephClient struct {
	User, KeyFile    string
	Monitors, Config string // empty means Ceph's default
	Pool, Namespace  string
}

// CephClientOf decodes the login settings in a probe target, and reports whether the target is a Ceph pool.
func CephClientOf(t Target) (c CephClient, ok bool) {
	ok = t.Driver == cephDriver{}.name() && json.Unmarshal([]byte(t.Path), &c) == nil
	return c, ok
}

func (cephDriver) locate(_ context.Context, s *Survey, d domxml.Disk) (Location, bool) {
	logins, path := slices.Concat(d.Source.Auth, d.Auth), strings.Split(d.Source.Name, "/")
	if d.Source.Protocol != "rbd" || len(logins) == 0 || len(path) < 2 {
		return Location{}, false
	}
	uuid, _ := once(s, logins[0].Secret, func() (string, error) { return storedSecret(s.Root, logins[0].Secret), nil })
	if _, err := os.Stat(s.Root + CephProgram); err != nil || uuid == "" {
		return Location{}, false
	}
	var monitors []string
	for _, h := range d.Source.Hosts {
		if h.Port != "" {
			h.Name = net.JoinHostPort(h.Name, h.Port)
		}
		monitors = append(monitors, h.Name)
	}
	slices.Sort(monitors)
	c := CephClient{User: logins[0].User, KeyFile: secretsDir + "/" + uuid + ".base64",
		Monitors: strings.Join(monitors, ","), Config: d.Source.Config.File, Pool: path[0]}
	if len(path) > 2 {
		c.Namespace = path[1]
	}
	encoded, _ := json.Marshal(c)
	name := fmt.Sprintf("%s (rbd pool %s, client.%s, secret %s)", c.Monitors+c.Config, strings.Join(path[:len(path)-1], "/"), c.User, uuid)
	need := cluster.Need{Kind: cluster.NeedServer, Name: strings.TrimSpace(name), ReadOnly: !d.Writable()}
	return Location{Targets: []Target{{Need: need, Driver: "ceph", Path: string(encoded)}}}, true
}

// storedSecret returns the UUID of the Ceph secret that ref names, if its value is stored in a file.
// Otherwise it returns "".
func storedSecret(root string, ref domxml.Secret) string {
	values, _ := filepath.Glob(root + secretsDir + "/*.base64")
	for _, value := range values {
		base := strings.TrimSuffix(value, ".base64")
		var secret struct {
			Usage string `xml:"usage>name"`
		}
		text, _ := os.ReadFile(base + ".xml")
		if xml.Unmarshal(text, &secret) != nil {
			continue
		}
		uuid := filepath.Base(base)
		sameUUID := strings.EqualFold(strings.ReplaceAll(uuid, "-", ""), strings.ReplaceAll(ref.UUID, "-", ""))
		if sameUUID || ref.Usage != "" && ref.Usage == secret.Usage {
			return uuid
		}
	}
	return ""
}

// ProbeCommand returns a command that must reach both a monitor and an OSD. The command opens no image,
// because that could take the image's lock from the running VM.
func (c CephClient) ProbeCommand() []string {
	argv := []string{CephProgram}
	for _, option := range [][2]string{{"id", c.User}, {"keyfile", c.KeyFile}, {"mon_host", c.Monitors}, {"conf", c.Config}, {"pool", c.Pool}, {"namespace", c.Namespace}} {
		if option[1] != "" {
			argv = append(argv, "--"+option[0]+"="+option[1])
		}
	}
	return append(argv, "stat", "rbd_directory")
}

// probe never includes the client's output in an error, because that output contains the secret key if the
// key is malformed.
func (cephDriver) probe(ctx context.Context, root string, t Target) error {
	c, _ := CephClientOf(t)
	limited, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	output, err := runCephClient(limited, root, c.ProbeCommand())
	contains := func(text string) bool { return strings.Contains(output, text) }
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case limited.Err() != nil:
		return &Outage{t, cluster.Failing, "is unreachable"}
	case contains("Permission denied"), contains("Operation not permitted"), contains("failed to decode key"), contains("handle_auth_bad_method"):
		return &Outage{t, cluster.Blocker, "refuses the VM's credentials"}
	case contains("error opening pool"):
		return &Outage{t, cluster.Blocker, "has no such pool"}
	case contains("error stat-ing") && contains("No such file"): // an OSD has answered
		return nil
	case contains("server name not found"):
		// Only new connections fail. A running VM keeps its existing connection.
		return &Outage{t, cluster.Blocker, "cannot be resolved"}
	}
	return fmt.Errorf("rados failed: %w", err)
}

func runCephClient(ctx context.Context, root string, argv []string) (string, error) {
	output := proc.Tail(4096)
	cmd := exec.Command(root+argv[0], argv[1:]...)
	// The environment omits CEPH_ARGS, because QEMU also runs without that variable.
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"LC_ALL=C"}, output, output
	err := proc.Run(ctx, cmd)
	return output.String(), err
}

// blocklistQuery is a Python script that asks the monitors to blocklist an invalid address. The monitors
// check the client's capabilities before the address, so the error shows whether the client has
// permission, and nothing is changed. The ceph command would refuse to send this request.
const blocklistQuery = `import errno, json, rados, sys
user, keyfile, monitors, config = sys.argv[1:]
client = rados.Rados(rados_id=user)
try:
    client.conf_read_file(config or None)
except rados.Error:
    pass
client.conf_set("keyfile", keyfile)
if monitors:
    client.conf_set("mon_host", monitors)
client.connect()
code, _, text = client.mon_command(json.dumps({"prefix": "osd blocklist", "blocklistop": "add", "addr": "none/0"}), b"")
print("blocklist:", "denied" if code == -errno.EACCES else "allowed" if "unable to parse" in text else "unknown")
`

// MayBlocklist reports whether the client is permitted to blocklist another client. It needs that
// permission to break the exclusive lock of a dead node.
func (c CephClient) MayBlocklist(ctx context.Context, root string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	output, err := runCephClient(ctx, root, []string{"/usr/bin/python3", "-I", "-c", blocklistQuery, c.User, c.KeyFile, c.Monitors, c.Config})
	switch {
	case err != nil:
		return false, fmt.Errorf("the query with python3-rados failed: %w", err)
	case strings.Contains(output, "blocklist: allowed"):
		return true, nil
	case strings.Contains(output, "blocklist: denied"):
		return false, nil
	}
	return false, errors.New(`the monitors do not know the command "osd blocklist"`)
}
