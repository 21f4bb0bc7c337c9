package hypervisor

import "libvirt.org/go/libvirt"

// With the modular daemons, virtqemud forwards the calls for pools, networks, filters and secrets to other daemons.
// It connects to each once per client, and never again after that daemon has restarted. Every later call then
// fails, although the client's own connection lives. These methods keep such a connection out of the pool.

func (l *link) secondary() *libvirt.Connect {
	l.forwarded = true
	return l.Connect
}

func (l *link) LookupStoragePoolByName(name string) (*libvirt.StoragePool, error) {
	return l.secondary().LookupStoragePoolByName(name)
}

func (l *link) ListAllStoragePools(flags libvirt.ConnectListAllStoragePoolsFlags) ([]libvirt.StoragePool, error) {
	return l.secondary().ListAllStoragePools(flags)
}

func (l *link) LookupNetworkByName(name string) (*libvirt.Network, error) {
	return l.secondary().LookupNetworkByName(name)
}

func (l *link) LookupNWFilterByName(name string) (*libvirt.NWFilter, error) {
	return l.secondary().LookupNWFilterByName(name)
}

func (l *link) LookupSecretByUUIDString(uuid string) (*libvirt.Secret, error) {
	return l.secondary().LookupSecretByUUIDString(uuid)
}

func (l *link) LookupSecretByUsage(kind libvirt.SecretUsageType, id string) (*libvirt.Secret, error) {
	return l.secondary().LookupSecretByUsage(kind, id)
}
