package conf

import "strings"

// open lists the fence agent arguments that hold no secret, in addition to those in `plain`.
const open = "nodename devices login username user vmname module_name inet4_only inet6_only ssl_insecure ssl_secure cipher privlvl timeout " +
	"disable_timeout udpport telnet_port snmp_version"

// Redacted formats the attribute as key=value for display. The value is replaced with *** unless the key
// is known to hold no secret.
func (a Attr) Redacted() string {
	if key := strings.ToLower(a.Key); hasWord(plain, key) || hasWord(open, key) {
		return a.Key + "=" + a.Value
	}
	return a.Key + "=" + Redacted
}
