package hypervisor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
)

// parameter returns the value of a typed string parameter in the arguments of a call.
func parameter(args []byte, name string) string {
	_, rest, found := bytes.Cut(args, xdr(name, uint32(7)))
	if !found {
		return ""
	}
	return text(&rest)
}

// migrationCall executes one phase of a migration. The name of a domain stands for its XML.
func (d *libvirtd) migrationCall(proc uint32, args []byte) ([]byte, error) {
	const noCookie = uint32(0)
	if proc == 305 {
		return xdr(noCookie), d.perform(text(&args), parameter(args, "migrate_uri"))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	cancelled := args[len(args)-1] != 0
	switch proc {
	case 303:
		if !strings.HasPrefix(parameter(args, "migrate_uri"), "unix:") {
			return nil, errors.New("unsupported scheme in migration URI")
		}
		d.domains[parameter(args, "destination_xml")] = &domain{uuid: webUUID, state: 3, reason: 2, active: true, incoming: true}
		return xdr(noCookie, uint32(0)), nil
	case rpcFinish:
		name := parameter(args, "destination_name")
		if g := d.domains[name]; cancelled || g == nil {
			delete(d.domains, name)
			return nil, errors.New("the incoming domain was discarded")
		}
		d.domains[name].incoming = false
		d.resume(name)
		return xdr(name, webUUID, uint32(1), noCookie), nil
	}
	name := text(&args)
	switch g := d.domains[name]; {
	case g == nil || !g.active:
		return nil, rpcError{55, "Requested operation is not valid: domain is not running"}
	case proc == 302:
		g.wasRunning = g.state == 1
		return xdr(noCookie, name), nil
	case !cancelled:
		g.state, g.reason, g.active = 5, 4, false
	case g.wasRunning: // libvirt does that whatever has happened on the target
		d.resume(name)
	}
	return nil, nil
}

// resume lets a paused guest run. The caller holds d.mu.
func (d *libvirtd) resume(name string) {
	if g := d.domains[name]; g.state == 3 {
		g.state, g.reason = 1, 2
		d.resumed[name]++
	}
}

func (d *libvirtd) resumes(name string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.resumed[name]
}

// perform sends the guest's memory to the target's QEMU. The guest stays paused unless that fails.
func (d *libvirtd) perform(name, uri string) error {
	select {
	case <-d.abort:
		return rpcError{78, "operation aborted: migration out job: canceled by client"}
	default:
	}
	memory, err := net.Dial("unix", strings.TrimPrefix(uri, "unix://"))
	if err != nil {
		return err
	}
	defer memory.Close()
	if _, err := memory.Write(make([]byte, 1<<20)); err != nil {
		return err
	}
	memory.(*net.UnixConn).CloseWrite()
	if got, err := io.ReadAll(memory); err != nil || string(got) != "got it" {
		return fmt.Errorf("the target's QEMU has not received all data: %q, %v", got, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if g := d.domains[name]; g.state == 1 {
		g.state, g.reason = 3, 2
	}
	return nil
}
