package fence

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"fangnetz/internal/model/conf"
)

const (
	// redfishConnectTime is short, because a status query waits for it before it runs the agent.
	redfishConnectTime = 4 * time.Second
	maxRedfishReply    = 1 << 20
	maxRedirects       = 3
)

var (
	// ErrCertificate means that the certificate of a Redfish service cannot be verified. No password has been sent.
	ErrCertificate = errors.New("its certificate cannot be verified")
	// ErrSeveralSystems means that a Redfish device needs systems_uri.
	ErrSeveralSystems = errors.New("its Redfish service manages several systems, and without systems_uri, fence_redfish would switch the last one")
)

// redfish reads the resources of a Redfish service as fence_redfish does: with basic authentication, and no session.
type redfish struct {
	client               http.Client
	host, user, password string
	root, system         string // paths; system is empty unless it is configured
}

type redfishLink struct {
	Path string `json:"@odata.id"`
}

// redfishResource has the properties of the service root, the collection of systems, and a system.
type redfishResource struct {
	Systems redfishLink
	Members []redfishLink
	UUID    string
}

// newRedfish returns the service that an invocation of fence_redfish uses.
func newRedfish(l line, password string) *redfish {
	get := func(names ...string) string { value, _ := l.value(names...); return value }
	r := &redfish{
		host: get("ip", "ipaddr"), user: get("username", "login"), password: password,
		root: cmp.Or(get("redfish_uri", "redfish-uri"), "/redfish/v1"), system: get("systems_uri", "systems-uri"),
	}
	if _, _, err := net.SplitHostPort(r.host); err != nil { // the agent also accepts ADDRESS:PORT
		r.host = net.JoinHostPort(strings.Trim(r.host, "[]"), cmp.Or(get("ipport"), "443"))
	}
	r.client.CheckRedirect = stayOnService
	r.client.Transport = &http.Transport{
		DialContext:     (&net.Dialer{Timeout: redfishConnectTime}).DialContext,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: conf.IsYes(get("ssl_insecure"))},
	}
	return r
}

// logIn makes a single request that needs the password, because a BMC can take seconds for each.
func (r *redfish) logIn(ctx context.Context) error {
	_, err := r.get(ctx, cmp.Or(r.system, strings.TrimSuffix(r.root, "/")+"/Systems"))
	return err
}

// systemUUID returns the UUID of the system that the agent switches, or "" if it has none.
func (r *redfish) systemUUID(ctx context.Context) (uuid string, err error) {
	path := r.system
	if path == "" {
		if path, err = r.onlySystem(ctx); err != nil {
			return "", err
		}
	}
	system, err := r.get(ctx, path)
	return parseGUID(system.UUID), err
}

// stayOnService follows a redirect unless it would take the password elsewhere.
func stayOnService(next *http.Request, earlier []*http.Request) error {
	from, to := earlier[0].URL, next.URL
	sameService := to.Scheme == from.Scheme && to.Hostname() == from.Hostname() && cmp.Or(to.Port(), "443") == from.Port()
	if !sameService || len(earlier) > maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// onlySystem returns the path of the service's system.
func (r *redfish) onlySystem(ctx context.Context) (string, error) {
	service, err := r.get(ctx, r.root)
	if err != nil {
		return "", err
	}
	systems, err := r.get(ctx, service.Systems.Path)
	switch {
	case err != nil:
		return "", err
	case len(systems.Members) == 0:
		return "", errors.New("its Redfish service lists no system")
	case len(systems.Members) > 1:
		return "", ErrSeveralSystems
	}
	return systems.Members[0].Path, nil
}

// latin1 encodes credentials as the agent's HTTP library does, so that a BMC accepts both logins or neither.
func latin1(text string) string {
	var encoded []byte
	for _, r := range text {
		if r > unicode.MaxLatin1 {
			return text // the agent cannot send it
		}
		encoded = append(encoded, byte(r))
	}
	return string(encoded)
}

func (r *redfish) get(ctx context.Context, path string) (found redfishResource, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.host+path, nil)
	if err != nil || !strings.HasPrefix(path, "/") {
		return found, fmt.Errorf("its Redfish service has the invalid path %.80q", path)
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("OData-Version", "4.0")
	request.SetBasicAuth(latin1(r.user), latin1(r.password))
	reply, err := r.client.Do(request)
	if unverified, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return found, fmt.Errorf("%w (%v)", ErrCertificate, unverified.Err)
	} else if failed, ok := errors.AsType[*url.Error](err); ok {
		return found, fmt.Errorf("no Redfish service answers (%v); check the address, and that Redfish is on", failed.Err)
	} else if err != nil {
		return found, err
	}
	defer reply.Body.Close()
	switch {
	case reply.StatusCode == http.StatusUnauthorized:
		return found, rejection("the BMC rejects the user or the password")
	case reply.StatusCode != http.StatusOK:
		return found, fmt.Errorf("its Redfish service answers %.80q with status %d", path, reply.StatusCode)
	case json.NewDecoder(io.LimitReader(reply.Body, maxRedfishReply)).Decode(&found) != nil:
		return redfishResource{}, fmt.Errorf("its answer to %.80q is no Redfish resource", path)
	}
	return found, nil
}
