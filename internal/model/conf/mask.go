package conf

import "strings"

// open are further arguments of agents that hold no secret.
const open = "nodename devices login username user vmname module_name inet4_only inet6_only ssl_insecure cipher privlvl timeout " +
	"disable_timeout udpport telnet_port snmp_version"

// Redacted is the attribute as key=value for people: *** stands for the value,
// unless one of that name is known to hold no secret.
func (a Attr) Redacted() string {
	if key := strings.ToLower(a.Key); hasWord(plain, key) || hasWord(open, key) {
		return a.Key + "=" + a.Value
	}
	return a.Key + "=" + Redacted
}
