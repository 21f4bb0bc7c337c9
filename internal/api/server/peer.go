package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/user"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"fangnetz/internal/api/wire"
)

type peerKey struct{}

// caller holds the credentials that the peer process had when it connected. As with file permissions, a
// user who is added to a group must log in again.
type caller struct {
	*unix.Ucred
	groups []uint32 // primary and supplementary group IDs
}

// withPeer adds the peer's credentials to ctx, if the kernel provided them.
func withPeer(ctx context.Context, c net.Conn) context.Context {
	if v, ok := c.(*limitedConn); ok && v.cred != nil {
		return context.WithValue(ctx, peerKey{}, v.cred)
	}
	return ctx
}

// peer returns the credentials of the process at the other end of c, or nil if they are unavailable.
func peer(c net.Conn) *caller {
	uc, ok := c.(*net.UnixConn)
	if !ok {
		return nil
	}
	raw, err := uc.SyscallConn()
	if err != nil {
		return nil
	}
	var p caller
	err2 := raw.Control(func(fd uintptr) {
		if p.Ucred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			p.groups, err = peerGroups(fd)
		}
	})
	if err != nil || err2 != nil {
		return nil
	}
	p.groups = append(p.groups, p.Gid)
	return &p
}

// peerGroups returns the supplementary groups of the peer process (unix(7), "SO_PEERGROUPS").
func peerGroups(fd uintptr) ([]uint32, error) {
	groups := make([]uint32, 64)
	for {
		size := uint32(4 * len(groups))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_PEERGROUPS,
			uintptr(unsafe.Pointer(&groups[0])), uintptr(unsafe.Pointer(&size)), 0)
		switch n := int(size / 4); {
		case errno == unix.ERANGE && n > len(groups): // the kernel has set size to the required length
			groups = make([]uint32, n)
		case errno != 0:
			return nil, errno
		default:
			return groups[:n:n], nil
		}
	}
}

type browserKey struct{}

// withBrowser adds the address in wire.BrowserHeader to the request's context, if it is a valid IP
// address.
func withBrowser(r *http.Request) *http.Request {
	address, err := netip.ParseAddr(r.Header.Get(wire.BrowserHeader))
	if err != nil {
		return r
	}
	// Drop the IPv6 zone, which can be arbitrary text.
	return r.WithContext(context.WithValue(r.Context(), browserKey{}, address.WithZone("").String()))
}

// Caller returns the name of the user who made a request, given the ctx that was passed to a
// [wire.Backend]. It returns "" if the kernel provided no credentials. A different login user is
// appended: root(alice) means that alice used sudo (pam_loginuid(8)). A request through luci also shows
// the browser's address: alice(luci:192.0.2.1).
func Caller(ctx context.Context) string {
	cred, ok := ctx.Value(peerKey{}).(*caller)
	if !ok {
		return ""
	}
	login, _ := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", cred.Pid)) // on failure, the login user is omitted
	name := callerName(cred.Uid, string(login))
	if browser, ok := ctx.Value(browserKey{}).(string); ok {
		name += "(luci:" + browser + ")"
	}
	return name
}

// callerName returns the user's name, followed by the login user's if that differs. loginuid is the
// content of /proc/PID/loginuid.
func callerName(uid uint32, loginuid string) string {
	login, err := strconv.ParseUint(strings.TrimSpace(loginuid), 10, 32)
	if err != nil || uint32(login) == uid || uint32(login) == nobodyLoggedIn {
		return userName(uid)
	}
	return fmt.Sprintf("%s(%s)", userName(uid), userName(uint32(login)))
}

// nobodyLoggedIn is the loginuid of a process that belongs to no login session.
const nobodyLoggedIn = ^uint32(0)

// userName returns a user's name, or the numeric ID if the lookup fails.
func userName(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// permission returns the permission level of the caller in ctx.
func (s *Server) permission(ctx context.Context) wire.Permission {
	p, ok := ctx.Value(peerKey{}).(*caller)
	if !ok {
		return wire.Inspect
	}
	return s.permissionOf(p)
}

// trusts reports whether a user has more than read-only permission.
func (s *Server) trusts(p *caller) bool { return s.permissionOf(p) > wire.Inspect }

func (s *Server) permissionOf(p *caller) wire.Permission {
	if s.Permissions != nil {
		return s.Permissions(p.Uid, p.groups)
	}
	admins := ""
	if s.AdminGroup != nil {
		admins = s.AdminGroup()
	}
	return PermissionOf(p.Uid, p.groups, admins)
}

// body wraps a request body and calls `ended` when a read reaches EOF.
type body struct {
	io.ReadCloser
	ended func()
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.ended()
	}
	return n, err
}
