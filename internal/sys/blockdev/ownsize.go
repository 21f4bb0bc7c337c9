package blockdev

import "slices"

// SizedByStorage reports whether a successful Rescan gives the size that the storage has for the device. That is not so
// if this host has set the size itself, as for a partition or an encrypted mapping.
func (d Device) SizedByStorage() bool {
	if d.IsMultipath() {
		return slices.ContainsFunc(d.Slaves(), Device.SizedByStorage)
	}
	wholeFile := d.Attribute("loop/sizelimit") == "0"
	answers := slices.Contains([]string{"running", "live"}, d.Attribute("device/state"))
	nativeMultipath := d.Attribute("device/iopolicy") != ""
	return wholeFile || answers || nativeMultipath
}
