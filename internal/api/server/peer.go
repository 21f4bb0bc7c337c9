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

// caller is the process at the other end, as it was when it connected: a user
// that is added to a group has to log in again, as for a file.
type caller struct {
	*unix.Ucred
	groups []uint32 // its primary one and the further ones
}

// withPeer notes the peer's credentials, if the kernel gives them.
func withPeer(ctx context.Context, c net.Conn) context.Context {
	if v, ok := c.(*limitedConn); ok && v.cred != nil {
		return context.WithValue(ctx, peerKey{}, v.cred)
	}
	return ctx
}

// peer returns the credentials of c's other end; nil: the kernel gives none.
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

// peerGroups are the further groups of the process at the other end (unix(7),
// "SO_PEERGROUPS").
func peerGroups(fd uintptr) ([]uint32, error) {
	groups := make([]uint32, 64)
	for {
		size := uint32(4 * len(groups))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_PEERGROUPS,
			uintptr(unsafe.Pointer(&groups[0])), uintptr(unsafe.Pointer(&size)), 0)
		switch n := int(size / 4); {
		case errno == unix.ERANGE && n > len(groups): // size is what it takes
			groups = make([]uint32, n)
		case errno != 0:
			return nil, errno
		default:
			return groups[:n:n], nil
		}
	}
}

type browserKey struct{}

// withBrowser notes that address, if it is one.
func withBrowser(r *http.Request) *http.Request {
	address, err := netip.ParseAddr(r.Header.Get(wire.BrowserHeader))
	if err != nil {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), browserKey{}, address.WithZone("").String())) // a zone is free text
}

// Caller names the user who makes the request of ctx, with which a [wire.Backend]
// was called; "" when the kernel gives none. A user that logged in as another one
// is named too: root(alice) has used sudo (pam_loginuid(8)). So is the
// browser of who uses luci: alice(luci:192.0.2.1).
func Caller(ctx context.Context) string {
	cred, ok := ctx.Value(peerKey{}).(*caller)
	if !ok {
		return ""
	}
	login, _ := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", cred.Pid)) // without it the user alone is named
	name := callerName(cred.Uid, string(login))
	if browser, ok := ctx.Value(browserKey{}).(string); ok {
		name += "(luci:" + browser + ")"
	}
	return name
}

// callerName names a user whose process has that text as loginuid.
func callerName(uid uint32, loginuid string) string {
	login, err := strconv.ParseUint(strings.TrimSpace(loginuid), 10, 32)
	if err != nil || uint32(login) == uid || uint32(login) == nobodyLoggedIn {
		return userName(uid)
	}
	return fmt.Sprintf("%s(%s)", userName(uid), userName(uint32(login)))
}

// nobodyLoggedIn is the loginuid of what runs without a login.
const nobodyLoggedIn = ^uint32(0)

// userName is the name of a user, or the uid where there is none.
func userName(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// right is what the caller of ctx may do.
func (s *Server) right(ctx context.Context) wire.Right {
	p, ok := ctx.Value(peerKey{}).(*caller)
	if !ok {
		return wire.Look
	}
	return s.rightOf(p)
}

// trusts reports whether a user may do more than look.
func (s *Server) trusts(p *caller) bool { return s.rightOf(p) > wire.Look }

func (s *Server) rightOf(p *caller) wire.Right {
	if s.Rights != nil {
		return s.Rights(p.Uid, p.groups)
	}
	admins := ""
	if s.AdminGroup != nil {
		admins = s.AdminGroup()
	}
	return RightOf(p.Uid, p.groups, admins)
}

// body calls ended once, when it has been read to its end.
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
