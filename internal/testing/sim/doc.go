// Package sim runs whole clusters in virtual time under random faults, and
// checks the safety invariants after every step. A Sim is one cluster in one
// goroutine: for each node the core of a real cmand (package daemon's Core and
// Executor: replica, snapshots, heartbeats, status checks, all of rgmanager), and
// around them an ordered network, disks, hypervisors, power switches and
// administrators, all fakes. A seed decides on everything, so that each schedule
// can be played again.
//
// What goes wrong, in any combination (happening.go, fault.go):
//
//   - Power is cut. cmand is killed, held up or told to leave, before any of its
//     effects, and starts again with its state or without, while machines run.
//   - The network parts, also between two nodes alone, and heals. Rings form for no
//     reason, or none completes for a while. Messages of an old ring are delivered or
//     lost, as corosync does it.
//   - Disks are slow or full. libvirt hangs, and fails in every way, also in the middle
//     of a migration. Machines crash, and administrators use virsh. Clocks jump, and are
//     years off.
//   - Fence agents fail, hang, cut the power and report a failure, or cut it later.
//   - Requests are made and given up, configurations with other services or nodes are
//     pushed, and nodes are upgraded one after the other.
//
// Then all faults end, and the cluster must become whole again. An administrator helps
// only where lists of nodes do not fit each other.
//
// The invariants are checked against what really runs, not against what a node believes, and
// the placement of services against cluster.conf (see rules). The table in exemptions.go lists
// the situations in which a check accepts a violation. Besides the random schedules, the tests
// enumerate all short ones.
//
// A schedule that breaks an invariant is shrunk to the few commands that do so,
// and kept in testdata, where a test plays it from then on. The flags -show SEED and
// -play FILE print all that happens in one. planted.sh shows that planted bugs are
// found.
package sim
