package conf

import (
	"slices"
	"strings"
)

// UnsupportedBy returns the reason why a corosync build cannot run this configuration, or "" if it can.
// version is the output of corosync -v. After corosync 3.1.10, default builds require encryption and
// omit the udp and udpu transports.
func (c *Config) UnsupportedBy(version string) string {
	const remedy = `; remove secauth from <totem> and restart all nodes`
	features := strings.Fields(version)
	switch {
	case c.Totem.SecAuth:
	case slices.Contains(features, "enforce_encryption"):
		return "this corosync requires encryption" + remedy
	case slices.Contains(features, "without_udpu") && strings.HasPrefix(c.Transport, "udp") && !c.HasSecondLink():
		return "this corosync lacks the unencrypted transport " + c.Transport + remedy
	}
	return ""
}
