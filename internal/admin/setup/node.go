package setup

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// The fence agents of BMCs.
const (
	IPMIAgent    = "fence_ipmilan"
	RedfishAgent = "fence_redfish"
)

// Ciphers lists the IPMI cipher suites that BMCs accept, the strongest one first. A BMC refuses a suite before it sees
// the user's name, so that is no failed login.
var Ciphers = []string{"17", "3"}

// Node is a node with its BMC, if it has one.
type Node struct {
	Name           string
	Alt            string `json:",omitempty"` // its altname
	Address, Port  string // of the BMC; Port is empty for the default
	User, Password string
	Cipher         string // for IPMI
	Privilege      string `json:",omitempty"` // for IPMI; empty for the agent's default, which is administrator
	Redfish        bool   `json:",omitempty"`
	Insecure       bool   `json:",omitempty"` // the certificate of a Redfish service is not verified
}

// ParseNode parses an operand of the form NODE[=[USER@]ADDRESS[:PORT]]. `user` is the default for USER.
func ParseNode(operand, user string) (Node, error) {
	name, bmc, hasBMC := strings.Cut(operand, "=")
	switch {
	case name == "password" || name == "passwd":
		return Node{}, errors.New("other users can read a command line, so it takes no password; use the prompt or --password-file")
	case !conf.ValidHost(name):
		return Node{}, fmt.Errorf("%q is not a valid node name", name)
	case !hasBMC:
		return Node{Name: name}, nil
	}
	n := Node{Name: name, Address: bmc, User: user, Cipher: Ciphers[0]}
	if at := strings.LastIndexByte(bmc, '@'); at >= 0 {
		n.User, n.Address = bmc[:at], bmc[at+1:]
	}
	if host, port, err := net.SplitHostPort(n.Address); err == nil {
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
			return n, fmt.Errorf("the BMC of %s has the invalid port %q", name, port)
		}
		n.Address, n.Port = host, port
	}
	switch {
	case strings.Contains(n.User, ":"):
		return n, fmt.Errorf("the BMC of %s has a password on the command line; use the prompt or --password-file", name)
	case !conf.ValidHost(n.Address):
		return n, fmt.Errorf("the BMC of %s has the invalid address %q", name, n.Address)
	case !ValidCredential(n.User):
		return n, fmt.Errorf("the BMC of %s has no valid user; add --bmc-user USER", name)
	}
	return n, nil
}

// ValidCredential reports whether a fence agent reads a user name or password unchanged from its input.
func ValidCredential(text string) bool {
	quoted := len(text) > 1 && text[0] == '"' && text[len(text)-1] == '"'
	return text != "" && text == strings.TrimSpace(text) && !quoted && conf.ValidValue(text) && !strings.ContainsAny(text, "\t\r\n")
}

// HasBMC is false for a node that only its watchdog fences.
func (n Node) HasBMC() bool { return n.Address != "" }

// BMC returns the address of the BMC, with its port if that is set.
func (n Node) BMC() string {
	if n.Port == "" {
		return n.Address
	}
	return net.JoinHostPort(n.Address, n.Port)
}

// sharesBMC treats IPMI and Redfish on their standard ports as one BMC.
func (n Node) sharesBMC(other Node) bool {
	standard := func(port string) bool { return port == "" || port == "623" || port == "443" }
	samePort := n.Port == other.Port || standard(n.Port) && standard(other.Port)
	return n.HasBMC() && strings.EqualFold(n.Address, other.Address) && samePort
}

// Agent returns the fence agent of the node's BMC.
func (n Node) Agent() string {
	if n.Redfish {
		return RedfishAgent
	}
	return IPMIAgent
}

// Device returns the attributes of the node's fence device, apart from its name and agent.
func (n Node) Device() []conf.Attr {
	address, protocol := n.Address, attrs("lanplus", "1", "cipher", n.Cipher, "privlvl", n.Privilege)
	if n.Redfish {
		protocol = attrs("ssl_secure", "1")
		if n.Insecure {
			protocol = attrs("ssl_insecure", "1")
		}
		if strings.Contains(address, ":") { // the agent puts the address into a URL as it is
			address = "[" + address + "]"
		}
	}
	list := append(attrs("ip", address, "ipport", n.Port, "username", n.User, "password", n.Password), protocol...)
	return slices.DeleteFunc(list, func(a conf.Attr) bool { return a.Value == "" })
}

// DeviceIn returns the fence device that has the address of the node's BMC.
func (n Node) DeviceIn(devices []conf.FenceDevice) (conf.FenceDevice, bool) {
	for _, d := range devices {
		if n.sharesBMC(Node{Address: strings.Trim(attrOf(d, "ip", "ipaddr"), "[]"), Port: attrOf(d, "ipport")}) {
			return d, true
		}
	}
	return conf.FenceDevice{}, false
}

// CipherIn returns the cipher suite that a configuration has for the node's BMC, if it is one of Ciphers, or else "".
func (n Node) CipherIn(c *conf.Config) string {
	if d, _ := n.DeviceIn(c.FenceDevices); slices.Contains(Ciphers, attrOf(d, "cipher")) {
		return attrOf(d, "cipher")
	}
	return ""
}

func attrOf(d conf.FenceDevice, keys ...string) string {
	if i := slices.IndexFunc(d.Attrs, func(a conf.Attr) bool { return slices.Contains(keys, a.Key) }); i >= 0 {
		return d.Attrs[i].Value
	}
	return ""
}

// Programs returns what every node needs to use the BMCs of a configuration.
func Programs(c *conf.Config) (list []string) {
	for _, needs := range [][]string{{IPMIAgent, "ipmitool"}, {RedfishAgent}} {
		if slices.ContainsFunc(c.FenceDevices, func(d conf.FenceDevice) bool { return d.Agent == needs[0] }) {
			list = append(list, needs...)
		}
	}
	return list
}
