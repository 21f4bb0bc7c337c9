package fence

import (
	"cmp"
	"errors"
	"net"
	"strings"

	"fangnetz/internal/model/conf"
)

// The errors of Fencer.Redfish on which callers branch.
var (
	// ErrCertificate means that the certificate cannot be verified. No password has been sent.
	ErrCertificate = errors.New("its certificate cannot be verified")
	// ErrSeveralSystems means that the device needs systems_uri.
	ErrSeveralSystems = errors.New("its Redfish service manages several systems, and without systems_uri, fence_redfish would switch the last one")
	// ErrUnauthorized wraps ErrRejected.
	ErrUnauthorized error = rejection("the BMC rejects the user or the password")
)

// RedfishLogin is how an invocation of fence_redfish reaches its system.
type RedfishLogin struct {
	Host           string // with its port
	User, Password string
	Root, System   string // paths; System is empty unless it is configured
	Insecure       bool   // the certificate is not verified
	Identify       bool   // the system's UUID is wanted
}

func (l line) redfishLogin(password string, identify bool) RedfishLogin {
	host := l.get("ip", "ipaddr")
	if _, _, err := net.SplitHostPort(host); err != nil { // the agent also accepts ADDRESS:PORT
		host = net.JoinHostPort(strings.Trim(host, "[]"), cmp.Or(l.get("ipport"), "443"))
	}
	return RedfishLogin{
		Host: host, User: l.get("username", "login"), Password: password,
		Root: cmp.Or(l.get("redfish_uri", "redfish-uri"), "/redfish/v1"), System: l.get("systems_uri", "systems-uri"),
		Insecure: conf.IsYes(l.get("ssl_insecure")), Identify: identify,
	}
}
