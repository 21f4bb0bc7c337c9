package conf

import "time"

// settings holds a template for each kind of object whose attributes cluster.conf may omit.
type settings struct {
	config   Config
	node     Node
	services map[string]Service // keyed by type, vm or service; <resource-defaults> changes them
}

// defaults returns the values that apply if cluster.conf does not set them. The comments cite the source
// of each value.
func defaults() settings {
	return settings{
		config: Config{
			TTL:  1,    // cluster.conf, "cman, multicast, altmulticast, uidgid"
			Port: 5405, // same source
			Totem: Totem{
				Token:   10 * time.Second, // cluster.conf, "totem"; consensus is left to corosync 3
				SecAuth: true,             // same source
			},
			FenceDaemon: FenceDaemon{
				PostJoinDelay: 6 * time.Second,                    // cluster.conf, "fence_daemon, fence_xvmd"
				PostFailDelay: 0,                                  // same source
				OverrideTime:  3 * time.Second,                    // same source
				OverridePath:  "/var/run/cluster/fenced_override", // cman, "fence_ack_manual"
				CleanStart:    false,                              // cluster.conf, "fence_daemon, fence_xvmd"
				SkipUndefined: false,                              // fencing-quorum, "fenced: details not in cman.md"
				AgentTimeout:  120 * time.Second,
			},
			StatusPollInterval: 10 * time.Second, // rgmanager, "Configuration of the rm section"
			Limits:             Limits{Starts: 4, Stops: 8, Migrations: 2},
			InquorateTimeout:   60 * time.Second,
			ShutdownPolicy:     ShutdownStop,
			ShutdownTimeout:    300 * time.Second,
		},
		node: Node{Votes: 1}, // cluster.conf, "clusternodes, clusternode, altname"
		services: map[string]Service{
			"service": { // rgmanager, "Configuration of the rm section"
				Type:       "service",
				Autostart:  true,
				DependMode: "hard",
			},
			"vm": { // rgmanager, "Virtual machines: attributes"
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
				},
			},
		},
	}
}
