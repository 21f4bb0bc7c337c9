// Package luci is the web interface (luci(8)). It reads and changes the cluster only
// through the socket of the local cmand, with the rights of the logged-in user.
package luci

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/web/login"
	"fangnetz/internal/web/metrics"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Options are the command-line options of the web server.
type Options struct{ Listen, Certificate, LoginSocket, Metrics string }

// Serve runs the web server until ctx is done.
func Serve(ctx context.Context, o Options, log *slog.Logger) error {
	failed := make(chan error, 2)
	if o.Metrics != "" {
		ml, err := net.Listen("tcp", o.Metrics)
		if err != nil {
			return err
		}
		defer ml.Close() // the server closes it only once it has begun to serve
		ms := metrics.NewServer(wire.New(""))
		defer ms.Close()
		go func() { failed <- ms.Serve(newDoor(ml)) }()
	}
	if o.Metrics != "" && o.Listen == "" {
		log.Info("serving only metrics; set LUCI_LISTEN=:8084 for the web interface")
		return ready(ctx, failed)
	}
	o.Listen = cmp.Or(o.Listen, ":8084")
	cert, made, err := certificate(o.Certificate)
	if err != nil {
		return fmt.Errorf("cannot use the certificate %s: %w", o.Certificate, err)
	}
	log.Info("certificate", "file", o.Certificate, "generated", made, "sha256", fingerprint(cert))
	l, err := net.Listen("tcp", o.Listen)
	if err != nil {
		return err
	}
	f := newFeed(wire.New(""))
	s := newSite(ctx, f, log, func(ctx context.Context, user, password, code, address string) (string, account, error) {
		session, err := login.Open(ctx, o.LoginSocket, user, password, code, address)
		if err != nil {
			return "", nil, err
		}
		return session.User, session, nil
	})
	hs := &http.Server{
		Handler: s.handler(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert}},
		// ErrorLog uses the debug level, because net/http logs every aborted connection.
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	s.tasks.Go(func() { f.run(ctx) })
	go func() { failed <- hs.ServeTLS(newDoor(l), "", "") }()
	name, _, _ := net.SplitHostPort(o.Listen)
	if name == "" {
		name, _ = os.Hostname()
	}
	log.Info("Point your web browser to https://" + net.JoinHostPort(name, strconv.Itoa(l.Addr().(*net.TCPAddr).Port)) + " (or equivalent) to access luci")
	if err := ready(ctx, failed); err != nil {
		return err
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := hs.Shutdown(grace); err != nil {
		hs.Close()
	}
	s.tasks.Wait()
	return nil
}

// ready tells systemd that luci listens, and waits until a server fails or ctx is done.
func ready(ctx context.Context, failed <-chan error) error {
	_, _ = daemon.SdNotify(false, daemon.SdNotifyReady) // systemctl start waits for this notification
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}
