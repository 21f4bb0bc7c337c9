package redfish

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

// redfishService serves resources by path, and counts the requests that have a password. A resource that is no JSON
// object is the target of a redirect.
func redfishService(t *testing.T, resources map[string]string) (address string, logins *atomic.Int32) {
	logins = new(atomic.Int32)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, given := r.BasicAuth()
		if given {
			logins.Add(1)
		}
		switch text := resources[r.URL.Path]; {
		case password != "s\xe9cret":
			w.WriteHeader(http.StatusUnauthorized)
		case text == "":
			http.NotFound(w, r)
		case text[0] != '{':
			http.Redirect(w, r, text, http.StatusPermanentRedirect)
		default:
			io.WriteString(w, text)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), logins
}

func redfishDevice(address string, attrs ...string) conf.FenceDevice {
	d := conf.FenceDevice{Name: "bmc", Agent: "fence_redfish"}
	for _, text := range append([]string{"ip=" + address, "username=fence", "password=sécret", "ssl_insecure=1"}, attrs...) {
		key, value, _ := strings.Cut(text, "=")
		d.Attrs = append(d.Attrs, conf.Attr{Key: key, Value: value})
	}
	return d
}

func TestIdentity(t *testing.T) {
	const uuid, two = "00112233445566778899aabbccddeeff", `{"Members": [{"@odata.id": "/s/1"}, {"@odata.id": "/s/2"}]}`
	elsewhere, leaks := redfishService(t, nil)
	for name, tc := range map[string]struct{ path, resource, attr, want string }{
		"one system":          {want: uuid + " <nil>"},
		"redirect":            {path: "/redfish/v1", resource: "/root", want: uuid},
		"redirect elsewhere":  {path: "/redfish/v1", resource: "https://" + elsewhere + "/root", want: "status 308"},
		"redirect loop":       {path: "/redfish/v1", resource: "/redfish/v1", want: "status 308"},
		"link elsewhere":      {path: "/redfish/v1", resource: `{"Systems": {"@odata.id": "@` + elsewhere + `/s"}}`, want: "invalid path"},
		"no system":           {path: "/s", resource: "{}", want: "lists no system"},
		"two systems":         {path: "/s", resource: two, want: "several systems"},
		"one of two is named": {path: "/s", resource: two, attr: "systems_uri=/s/1", want: uuid},
		"placeholder":         {path: "/s/1", resource: `{"UUID": "00000000-0000-0000-0000-000000000000"}`, want: "uuid  <nil>"},
		"truncated":           {path: "/s/1", resource: `{"UUID": "0011`, want: "no Redfish resource"},
	} {
		const root = `{"Systems": {"@odata.id": "/s"}}`
		resources := map[string]string{"/redfish/v1": root, "/root": root, "/s": `{"Members": [{"@odata.id": "/s/1"}]}`, "/s/1": `{"UUID": "00112233-4455-6677-8899-AABBCCDDEEFF"}`}
		resources[tc.path] = tc.resource
		address, _ := redfishService(t, resources)
		id, err := (&fence.Fencer{Redfish: LogIn}).BMCIdentity(t.Context(), redfishDevice(address, tc.attr))
		if got := fmt.Sprint("uuid ", id.UUID, " ", err); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s; want %s", name, got, tc.want)
		}
	}
	if n := leaks.Load(); n > 0 {
		t.Errorf("another service has received the password %d times", n)
	}
}

func TestSparesThePassword(t *testing.T) {
	address, logins := redfishService(t, nil)
	f := &fence.Fencer{Redfish: LogIn}
	if _, err := f.BMCIdentity(t.Context(), redfishDevice(address, "ssl_insecure=0")); !errors.Is(err, fence.ErrCertificate) || logins.Load() != 0 {
		t.Errorf("with an unknown certificate: %v, after %d logins", err, logins.Load())
	}
	for range 3 {
		if _, err := f.BMCIdentity(fence.Periodic(t.Context()), redfishDevice(address, "password=wrong")); !errors.Is(err, fence.ErrRejected) || logins.Load() != 1 {
			t.Errorf("with a wrong password: %v, after %d logins", err, logins.Load())
		}
	}
}
