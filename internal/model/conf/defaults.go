package conf

import (
	"time"

	"fangnetz/internal/model/timing"
)

// settings holds the default attribute values of the cluster, of a node and of each service type.
type settings struct {
	config   Config
	node     Node
	services map[string]Service // keyed by type, vm or service; <resource-defaults> changes them
}

// DefaultPort is the UDP port of corosync.
const DefaultPort = 5405

// defaults returns the values that apply if cluster.conf does not set them. The comments cite the source of
// the values taken from RHCS.
func defaults() settings {
	return settings{
		config: Config{
			// docs/dev/rhcs/cluster.conf.md, "cman, multicast, altmulticast, uidgid"
			TTL:  1,
			Port: DefaultPort, // same source as TTL
			Totem: Totem{
				// docs/dev/rhcs/cluster.conf.md, "totem"
				Token:   10 * time.Second,
				SecAuth: true, // same source as Token
			},
			FenceDaemon: FenceDaemon{
				PostJoinDelay: 6 * time.Second,                    // docs/dev/rhcs/cluster.conf.md, "fence_daemon, fence_xvmd"
				PostFailDelay: 0,                                  // same source as PostJoinDelay
				OverrideTime:  3 * time.Second,                    // same source as PostJoinDelay
				OverridePath:  "/var/run/cluster/fenced_override", // docs/dev/rhcs/cman.md, "fence_ack_manual"
				CleanStart:    false,                              // same source as PostJoinDelay
				SkipUndefined: false,                              // docs/dev/rhcs/fencing-quorum.md, "fenced: details not in cman.md"
				AgentTimeout:  120 * time.Second,
			},
			StatusPollInterval: 10 * time.Second, // docs/dev/rhcs/rgmanager.md, "Configuration of the rm section"
			Limits:             Limits{Starts: 4, Stops: 8, Migrations: 2},
			InquorateTimeout:   60 * time.Second,
			WatchdogTimeout:    timing.DeviceTimeout,
			ShutdownPolicy:     ShutdownStop,
			ShutdownTimeout:    300 * time.Second,
			StartGuard:         true,
			BusyTimeout:        time.Hour,
		},
		node: Node{Votes: 1}, // docs/dev/rhcs/cluster.conf.md, "clusternodes, clusternode, altname"
		services: map[string]Service{
			"service": { // docs/dev/rhcs/rgmanager.md, "Configuration of the rm section"
				Type:       "service",
				Autostart:  true,
				DependMode: "hard",
			},
			"vm": { // docs/dev/rhcs/rgmanager.md, "Virtual machines: attributes"
				Type:       "vm",
				Autostart:  true,
				DependMode: "hard",
				VM: &VM{
					Migrate:        "live",
					Hypervisor:     "auto",
					HypervisorURI:  "auto",
					MigrationURI:   "auto",
					StartTimeout:   300 * time.Second,
					StopTimeout:    120 * time.Second,
					MigrateTimeout: 600 * time.Second,
					StatusInterval: 30 * time.Second,
					StatusTimeout:  10 * time.Second,
					DeepInterval:   60 * time.Second,
					DeepTimeout:    20 * time.Second,
					Guest:          Guest{ReadyTimeout: defaultReadyTimeout},
				},
			},
		},
	}
}
