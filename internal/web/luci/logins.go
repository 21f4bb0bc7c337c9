package luci

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/web/login"

	"github.com/coreos/go-systemd/v22/activation"
)

// ServeLogins runs luci-login, the part of luci that runs as root. It uses the socket that systemd passes in,
// or else creates one at path.
func ServeLogins(ctx context.Context, path string, log *slog.Logger) error {
	web, err := user.Lookup("luci")
	if err != nil {
		return fmt.Errorf("cannot find the system user luci: %w", err)
	}
	uid, err := strconv.Atoi(web.Uid)
	if err != nil {
		return err
	}
	l, err := loginListener(path, uid)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { l.Close() })()
	s := &login.Server{Service: "luci", Cmand: cmp.Or(os.Getenv("CMAND_SOCKET"), wire.Socket), Client: uint32(uid), Log: log,
		Checker: []string{"/proc/self/exe", "check-login"}} // this release, even after an upgrade
	return s.Serve(l)
}

func loginListener(path string, uid int) (*net.UnixListener, error) {
	given, err := activation.Listeners()
	if err != nil {
		return nil, err
	}
	if len(given) == 1 {
		if l, ok := given[0].(*net.UnixListener); ok {
			return l, nil
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	// Remove any stale socket. If that fails, ListenUnix reports the error.
	os.Remove(path)
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: path, Net: "unixpacket"})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Chmod(path, 0o600), os.Chown(path, uid, -1)); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}
