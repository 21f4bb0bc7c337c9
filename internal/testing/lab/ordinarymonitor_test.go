package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// The test acts for a guest through a second monitor of its QEMU. With virsh qemu-monitor-command, libvirt would rewrite its
// status file each time. cmand would then look at the guest again, which hides the faults of a missed look.

func (g *siteGuest) monitorSocket() string { return "/tmp/" + g.name + ".qmp" }

// commandLine is UnalignedRAM with the second monitor.
func (g *siteGuest) commandLine() string {
	const end = "</qemu:commandline>"
	monitor := fmt.Sprintf("<qemu:arg value='-qmp'/><qemu:arg value='unix:%s,server=on,wait=off'/>", g.monitorSocket())
	return strings.Replace(UnalignedRAM(16), end, monitor+end, 1)
}

// qmp runs a command, and decodes what it returns into result.
func (g *siteGuest) qmp(command string, arguments map[string]string, result any) error {
	conn, err := net.Dial("unix", g.on.Path(g.monitorSocket()))
	if err != nil {
		return err
	}
	defer conn.Close()
	type request struct {
		Execute   string            `json:"execute"`
		Arguments map[string]string `json:"arguments,omitempty"`
		ID        bool              `json:"id,omitempty"`
	}
	out, in := json.NewEncoder(conn), json.NewDecoder(conn)
	err = errors.Join(conn.SetDeadline(time.Now().Add(time.Minute)), out.Encode(request{Execute: "qmp_capabilities"}), out.Encode(request{command, arguments, true}))
	for err == nil {
		var reply struct {
			ID            bool
			Return, Error json.RawMessage
		}
		err = in.Decode(&reply)
		if reply.Error != nil {
			return fmt.Errorf("%s: %s", command, reply.Error)
		}
		if reply.ID {
			return json.Unmarshal(reply.Return, result)
		}
	}
	return err
}

// tryHMP runs a line of the human monitor.
func (g *siteGuest) tryHMP(line string) (output string, err error) {
	err = g.qmp("human-monitor-command", map[string]string{"command-line": line}, &output)
	return strings.TrimSpace(output), err
}

func (g *siteGuest) hmp(t *testing.T, format string, args ...any) string {
	t.Helper()
	output, err := g.tryHMP(fmt.Sprintf(format, args...))
	must(t, err)
	return output
}

// request sends a command of qemu-io through the guest's device of a disk.
func (g *siteGuest) request(t *testing.T, target, command string) {
	t.Helper()
	g.hmp(t, "qemu-io -d %s/virtio-backend %q", diskDevice(target), command)
}
