package hypervisor

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// ListenCommand is the subcommand of cmand that runs ServeDirectPath.
const ListenCommand = "migration-listen"

// pathQuestion asks the target of a direct path to stand in for its QEMU.
type pathQuestion struct {
	Address     netip.Addr
	First, Last uint16
	TLS         bool
}

// pathAnswer is sent while the target listens.
type pathAnswer struct {
	Port    uint16 // 0 if no port can be spared
	Server  credentials
	Problem string
}

// CheckDirectPath tests the direct path that a VM's memory would take to a node. It returns nil if the SSH login
// fails, which CheckPeer reports.
func CheckDirectPath(ctx context.Context, dialer *ssh.Dialer, vm *conf.VM, node string) error {
	_, err := CheckRoute(ctx, dialer, vm, node)
	return err
}

// CheckRoute tests the SSH login of a VM's migration to a node, and then its direct path if it has one. An error is a
// cluster.Detour if the migration would use a cluster link instead.
func CheckRoute(ctx context.Context, dialer *ssh.Dialer, vm *conf.VM, node string) (login, direct error) {
	return tryRoute(ctx, dialer, vm, node, false)
}

// CheckMigrationPath is like CheckRoute, and also connects to the node's libvirtd. It accepts a detour.
func CheckMigrationPath(ctx context.Context, dialer *ssh.Dialer, vm *conf.VM, node string) error {
	return cluster.UnlessDetour(cmp.Or(tryRoute(ctx, dialer, vm, node, true)))
}

func tryRoute(ctx context.Context, dialer *ssh.Dialer, vm *conf.VM, node string, withLibvirtd bool) (login, direct error) {
	to, err := target(vm, node)
	if err != nil {
		return err, nil
	}
	conn, err := dialer.Dial(ctx, to)
	if err != nil {
		return err, nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err = checkTargetHost(ctx, conn, dialer, node); err == nil && withLibvirtd {
		_, err = findLibvirtd(ctx, conn)
	}
	if err != nil {
		return err, nil
	}
	if vm.Memory.Direct {
		direct = checkDirect(ctx, conn, vm.Memory, to.Host)
	}
	switch {
	case mayTunnel(direct, dialer, node):
		direct = cluster.Detour{Cause: direct}
	case direct != nil:
		return nil, direct
	}
	return mappingDetour(conn, to), direct
}

// mappingDetour returns a cluster.Detour if the name of migration_mapping or migration_uri was unreachable.
func mappingDetour(conn *ssh.Conn, to ssh.Destination) error {
	if isMapped := to.Node != "" && to.Host != to.Node; isMapped && conn.Detour() != "" {
		return cluster.Detour{Cause: fmt.Errorf("cannot connect to %s", to.Host)}
	}
	return nil
}

func checkDirect(ctx context.Context, conn *ssh.Conn, path conf.MemoryPath, host string) error {
	e, err := directEndpoint(ctx, conn, path.Network)
	if err != nil {
		return err
	}
	var client credentials
	if path.TLS {
		if client, err = loadCredentials(ctx, "/", clientRole); err != nil {
			return fmt.Errorf("on the source, %w", err)
		}
	}
	a, answered := askTarget(conn, pathQuestion{e.address, e.first, e.last, path.TLS})
	switch {
	case !answered: // a login without root's rights
		return e.knock(ctx)
	case a.Problem != "":
		return errors.New("on the target, " + a.Problem)
	case a.Port != 0:
		if err := e.connect(ctx, a.Port); err != nil {
			return err
		}
	}
	if err := e.dropsPackets(ctx); err != nil || !path.TLS {
		return err
	}
	return handshake(client, a.Server, host)
}

// askTarget starts ServeDirectPath on the target. It ends with the connection.
func askTarget(conn *ssh.Conn, q pathQuestion) (a pathAnswer, answered bool) {
	s, err := conn.NewSession()
	if err != nil {
		return a, false
	}
	stdin, err1 := s.StdinPipe()
	stdout, err2 := s.StdoutPipe()
	started := errors.Join(err1, err2) == nil && s.Start(ssh.Script("PATH=$PATH:/usr/local/sbin:/usr/sbin; echo; exec cmand "+ListenCommand)) == nil
	if !started || json.NewEncoder(stdin).Encode(q) != nil {
		return a, false
	}
	lines := bufio.NewScanner(stdout)
	for lines.Buffer(nil, 4<<20); lines.Scan(); { // a login shell can print other lines first
		if json.Unmarshal(lines.Bytes(), &a) == nil {
			return a, true
		}
	}
	return a, false
}

// ServeDirectPath stands in for the QEMU that would receive a migration on this host. It loads QEMU's certificates
// and listens on its port, until one connection arrives or the input ends. `busy` reports whether a real migration
// may be about to take a port.
func ServeDirectPath(ctx context.Context, in io.Reader, out io.Writer, busy func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var q pathQuestion
	err := json.NewDecoder(in).Decode(&q)
	if err != nil {
		return err
	}
	var a pathAnswer
	var l *net.TCPListener
	if q.TLS {
		a.Server, err = loadCredentials(ctx, "/", serverRole)
	}
	if err == nil {
		l, err = q.listen(busy())
	}
	// In a small range, the tests of other nodes can briefly hold every port.
	for tries := 0; errors.Is(err, syscall.EADDRINUSE) && tries < 10 && wait.Sleep(ctx, 200*time.Millisecond) == nil; tries++ {
		l, err = q.listen(busy())
	}
	if err != nil {
		a.Problem = err.Error()
	}
	if l != nil {
		a.Port = l.Addr().(*net.TCPAddr).AddrPort().Port()
		context.AfterFunc(ctx, func() { l.Close() })
	}
	if err := json.NewEncoder(out).Encode(a); err != nil || l == nil {
		return err
	}
	go func() {
		io.Copy(io.Discard, in)
		cancel()
	}()
	if c, err := l.Accept(); err == nil {
		c.Close()
	}
	return nil
}

// listen takes the lowest free port, as libvirt does. libvirt reserves a port some time before QEMU binds it, so a
// busy host uses only the upper half of its range, and returns no listener if that range is small.
func (q pathQuestion) listen(busy bool) (l *net.TCPListener, err error) {
	first, last := int(q.First), int(q.Last)
	switch small := last-first+1 < sparePorts; {
	case busy && small:
		return nil, nil
	case busy:
		first = (first + last + 1) / 2
	}
	for port := first; port <= last; port++ {
		if l, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(q.Address, uint16(port)))); err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("no TCP port from %d to %d is free: %w", first, last, err)
}
