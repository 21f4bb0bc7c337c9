// Package simhost is what is outside of cmand, for scenarios, the simulation and
// tests: the hosts of a cluster as they are, not as any node believes them to be.
// Each has a hypervisor, agents that run services, and a switch that cuts it off;
// each of these fails, hangs and lies as it is told to. They do what libvirt, the
// agents and the switches have been seen to do.
//
// Nothing in here takes time or happens by chance: a caller says when something is
// asked, and what becomes of it.
package simhost
