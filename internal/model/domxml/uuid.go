package domxml

import "strings"

// SameUUID compares two UUIDs as libvirt does, which ignores case, hyphens and spaces.
func SameUUID(a, b string) bool {
	digits := func(uuid string) string { return strings.Join(strings.Fields(strings.ReplaceAll(uuid, "-", "")), "") }
	return strings.EqualFold(digits(a), digits(b))
}
