// Package simhost simulates the hosts of a cluster, for scenarios, the simulator and tests. It holds their
// actual state, which can differ from what the nodes believe. Each host has a hypervisor, resource agents and
// a fence device. A caller can make each of them fail, hang or report false success. They mimic the observed
// behavior of libvirt, real agents and real fence devices.
//
// The package uses neither real time nor randomness. The caller decides when each operation happens and what
// its outcome is.
package simhost
