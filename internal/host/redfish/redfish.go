// Package redfish reads a Redfish service as fence_redfish does: with basic authentication, and without a session.
package redfish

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

	"fangnetz/internal/host/fence"
)

const (
	// connectTime is short, because a status query waits for it before it runs the agent.
	connectTime  = 4 * time.Second
	maxReply     = 1 << 20
	maxRedirects = 3
)

type service struct {
	fence.RedfishLogin
	client http.Client
}

type link struct {
	Path string `json:"@odata.id"`
}

// resource has the properties of the service root, the collection of systems, and a system.
type resource struct {
	Systems link
	Members []link
	UUID    string
}

// LogIn implements fence.Fencer.Redfish. Unless the UUID is wanted, it makes a single request, because a BMC can take
// seconds for each.
func LogIn(ctx context.Context, login fence.RedfishLogin) (uuid string, err error) {
	s := &service{login, http.Client{CheckRedirect: stayOnService, Transport: &http.Transport{
		DialContext:     (&net.Dialer{Timeout: connectTime}).DialContext,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: login.Insecure},
	}}}
	defer s.client.CloseIdleConnections()
	path := cmp.Or(s.System, strings.TrimSuffix(s.Root, "/")+"/Systems")
	if s.Identify && s.System == "" {
		if path, err = s.onlySystem(ctx); err != nil {
			return "", err
		}
	}
	found, err := s.get(ctx, path)
	return found.UUID, err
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
func (s *service) onlySystem(ctx context.Context) (string, error) {
	root, err := s.get(ctx, s.Root)
	if err != nil {
		return "", err
	}
	systems, err := s.get(ctx, root.Systems.Path)
	switch {
	case err != nil:
		return "", err
	case len(systems.Members) == 0:
		return "", errors.New("its Redfish service lists no system")
	case len(systems.Members) > 1:
		return "", fence.ErrSeveralSystems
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

func (s *service) get(ctx context.Context, path string) (found resource, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+s.Host+path, nil)
	if err != nil || !strings.HasPrefix(path, "/") {
		return found, fmt.Errorf("its Redfish service has the invalid path %.80q", path)
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("OData-Version", "4.0")
	request.SetBasicAuth(latin1(s.User), latin1(s.Password))
	reply, err := s.client.Do(request)
	if unverified, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return found, fmt.Errorf("%w (%v)", fence.ErrCertificate, unverified.Err)
	} else if failed, ok := errors.AsType[*url.Error](err); ok {
		return found, fmt.Errorf("no Redfish service answers (%v); check the address, and that Redfish is on", failed.Err)
	} else if err != nil {
		return found, err
	}
	defer reply.Body.Close()
	switch {
	case reply.StatusCode == http.StatusUnauthorized:
		return found, fence.ErrUnauthorized
	case reply.StatusCode != http.StatusOK:
		return found, fmt.Errorf("its Redfish service answers %.80q with status %d", path, reply.StatusCode)
	case json.NewDecoder(io.LimitReader(reply.Body, maxReply)).Decode(&found) != nil:
		return resource{}, fmt.Errorf("its answer to %.80q is no Redfish resource", path)
	}
	return found, nil
}
