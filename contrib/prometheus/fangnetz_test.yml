# promtool test rules contrib/prometheus/fangnetz_test.yml
rule_files: [fangnetz.rules.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - {series: 'ha_cluster_corosync_quorate{instance="node1:9664"}', values: '1 1 0x20'}
      - {series: 'ha_cluster_pacemaker_nodes{node="node2", type="member", status="online"}', values: '1 0x20'}
      - {series: 'fangnetz_fencing_attempts{node="node2"}', values: '0x3 3x20'}
      - {series: 'fangnetz_fencing_waiting_seconds{node="node2"}', values: '0+30x20'}
      - {series: 'ha_cluster_pacemaker_resources{resource="vm:web", role="stopped", managed="true", status="active"}', values: '0x20'}
      - {series: 'ha_cluster_pacemaker_resources{resource="vm:off", role="stopped", managed="false", status="active"}', values: '0x20'}
      - {series: 'ha_cluster_corosync_ring_errors{instance="node1:9664"}', values: '0 1x20'}
      - {series: 'ha_cluster_pacemaker_resources{resource="db", node="node2", status="failed"}', values: '0 1x20'}
      - {series: 'fangnetz_service_duplicates{service="vm:web"}', values: '1 2x20'}
      - {series: 'ha_cluster_pacemaker_fail_count{resource="vm:web", node="node1"}', values: '2 3x20'}
      - {series: 'fangnetz_node_unusable{node="node2"}', values: '0 1x20'}
      - {series: 'fangnetz_migration_bytes_per_second{service="vm:web", to="node2"}', values: '1e8 1000x20'}
      - {series: 'fangnetz_node_clock_offset_seconds{node="node2"}', values: '0 -9x20'}
      - {series: 'ha_cluster_scrape_success{instance="node1:9664"}', values: '1 0x20'}
      - {series: 'fangnetz_service_incident{service="vm:web", kind="down"}', values: '1x14'}
      - {series: 'fangnetz_service_incident{service="service:db", kind="degraded"}', values: '1x12'}
      - {series: 'fangnetz_service_incident{service="vm:db", kind="impaired"}', values: '1x12'}
      - {series: 'fangnetz_vm_no_failover_target{service="vm:web"}', values: '0 1x40'}
      - {series: 'fangnetz_services_unprotected{instance="node1:9664"}', values: '0 2x80'}
      - {series: 'fangnetz_maintenance{instance="node1:9664"}', values: '1x130'}
      - {series: 'fangnetz_vm_record_behind{service="vm:web"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ClusterVMNoFailoverTarget, exp_alerts: []}
      - eval_time: 16m
        alertname: ClusterVMNoFailoverTarget
        exp_alerts:
          - exp_labels: {severity: warning, service: "vm:web"}
            exp_annotations: {summary: "vm:web has no working failover target; run cmand doctor"}
      - eval_time: 4m
        alertname: CorosyncRingFaulty
        exp_alerts:
          - exp_labels: {severity: warning, instance: "node1:9664"}
            exp_annotations: {summary: "node1:9664 cannot reach a member on 1 of its links"}
      - {eval_time: 1m, alertname: ClusterQuorumLost, exp_alerts: []}
      - eval_time: 2m
        alertname: ClusterQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: "node1:9664"}
            exp_annotations: {summary: "node1:9664 has no quorum and cannot start services"}
      - {eval_time: 2m, alertname: ClusterNodeOffline, exp_alerts: []}
      - eval_time: 3m
        alertname: ClusterNodeOffline
        exp_alerts:
          - exp_labels: {severity: critical, node: node2, type: member, status: online}
            exp_annotations: {summary: "node2 is offline"}
      - {eval_time: 90s, alertname: ClusterFencingFails, exp_alerts: []}
      - eval_time: 4m
        alertname: ClusterFencingFails
        exp_alerts:
          - exp_labels: {severity: critical, node: node2}
            exp_annotations: {summary: "node2 cannot be fenced; its services may still be running and cannot fail over"}
      - eval_time: 6m
        alertname: ClusterResourceStopped
        exp_alerts:
          - exp_labels: {severity: warning, resource: "vm:web", role: stopped, managed: "true", status: active}
            exp_annotations: {summary: "vm:web is enabled but not started"}
      - {eval_time: 0s, alertname: ClusterResourceFailed, exp_alerts: []}
      - eval_time: 30s
        alertname: ClusterResourceFailed
        exp_alerts:
          - exp_labels: {severity: critical, resource: db, node: node2, status: failed}
            exp_annotations: {summary: "db failed to stop and needs manual recovery"}
      - {eval_time: 0s, alertname: ClusterMachineSeenTwice, exp_alerts: []}
      - eval_time: 30s
        alertname: ClusterMachineSeenTwice
        exp_alerts:
          - exp_labels: {severity: critical, service: "vm:web"}
            exp_annotations: {summary: "vm:web runs on 2 nodes (split brain)"}
      - {eval_time: 0s, alertname: ClusterServiceRestarts, exp_alerts: []}
      - eval_time: 30s
        alertname: ClusterServiceRestarts
        exp_alerts:
          - exp_labels: {severity: warning, resource: "vm:web", node: node1}
            exp_annotations: {summary: "vm:web was restarted 3 times on node1"}
      - {eval_time: 2m, alertname: ClusterNodeUnusable, exp_alerts: []}
      - eval_time: 3m
        alertname: ClusterNodeUnusable
        exp_alerts:
          - exp_labels: {severity: warning, node: node2}
            exp_annotations: {summary: "node2 cannot run services"}
      - {eval_time: 5m, alertname: ClusterMigrationStalled, exp_alerts: []}
      - eval_time: 6m
        alertname: ClusterMigrationStalled
        exp_alerts:
          - exp_labels: {severity: warning, service: "vm:web", to: node2}
            exp_annotations: {summary: "the migration of vm:web to node2 is slower than 1 MiB/s"}
      - {eval_time: 5m, alertname: ClusterClockWrong, exp_alerts: []}
      - eval_time: 6m
        alertname: ClusterClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, node: node2}
            exp_annotations: {summary: "the clock of node2 differs by -9 s from the other nodes"}
      - {eval_time: 3m, alertname: ClusterUnobserved, exp_alerts: []}
      - eval_time: 4m
        alertname: ClusterUnobserved
        exp_alerts:
          - exp_labels: {severity: warning, instance: "node1:9664"}
            exp_annotations: {summary: "cmand on node1:9664 is not responding"}
      - {eval_time: 1m, alertname: ClusterServiceUnavailable, exp_alerts: []}
      - eval_time: 3m
        alertname: ClusterServiceUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, service: "vm:web", kind: down}
            exp_annotations: {summary: "vm:web should be running but is down"}
      - {eval_time: 0m, alertname: ClusterVMImpaired, exp_alerts: []}
      - eval_time: 1m
        alertname: ClusterVMImpaired
        exp_alerts:
          - exp_labels: {severity: critical, service: "vm:db", kind: impaired}
            exp_annotations: {summary: "vm:db is started but does not work; run clustat for the cause"}
      - {eval_time: 0m, alertname: ClusterServiceDegraded, exp_alerts: []}
      - eval_time: 2m
        alertname: ClusterServiceDegraded
        exp_alerts:
          - exp_labels: {severity: warning, service: "service:db", kind: degraded}
            exp_annotations: {summary: "a non-critical resource of service:db has failed"}
      - {eval_time: 29m, alertname: ClusterServicesUnprotected, exp_alerts: []}
      - eval_time: 32m
        alertname: ClusterServicesUnprotected
        exp_alerts:
          - exp_labels: {severity: warning, instance: "node1:9664"}
            exp_annotations: {summary: "2 of the services would not survive a node failure; run cmand doctor"}
      - {eval_time: 59m, alertname: ClusterInMaintenance, exp_alerts: []}
      - eval_time: 61m
        alertname: ClusterInMaintenance
        exp_alerts:
          - exp_labels: {severity: warning, instance: "node1:9664"}
            exp_annotations: {summary: "maintenance mode has been on for an hour; services do not fail over"}
      - eval_time: 6m
        alertname: ClusterVMRecordBehind
        exp_alerts:
          - exp_labels: {severity: warning, service: "vm:web"}
            exp_annotations: {summary: "a node lacks the current state of vm:web"}
  - interval: 30s
    input_series:
      - {series: 'ha_cluster_scrape_success{job="ha", instance="node1:9664"}', values: '1 stale'}
      - {series: 'up{job="ha", instance="node1:9664"}', values: '1 0x60'}
      - {series: 'up{job="web", instance="www:80"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: ClusterExporterDown
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, instance: "node1:9664"}
            exp_annotations: {summary: "the exporter on node1:9664 is down"}
  - interval: 1m
    input_series:
      - {series: 'fangnetz_quorum_device_voting{instance="n1",kind="disk"}', values: '1 0x5'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ClusterQuorumDeviceOffline, exp_alerts: []}
      - eval_time: 4m
        alertname: ClusterQuorumDeviceOffline
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, kind: disk}
            exp_annotations: {summary: n1 has lost the votes of the quorum disk}
  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_nodes{instance="n1",node="n2",status="online"}', values: '0x20'}
      - {series: 'fangnetz_node_reboot_step{instance="n1",node="n2",step="rebooting"}', values: '1x20'}
      - {series: 'fangnetz_rolling_reboot{instance="n1",state="stopped"}', values: '0x9 1x10'}
    alert_rule_test:
      - {eval_time: 8m, alertname: ClusterNodeOffline, exp_alerts: []}
      - {eval_time: 8m, alertname: ClusterRebootStopped, exp_alerts: []}
      - eval_time: 15m
        alertname: ClusterNodeOffline
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1, node: n2, status: online}
            exp_annotations: {summary: n2 is offline}
      - eval_time: 15m
        alertname: ClusterRebootStopped
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, state: stopped}
            exp_annotations: {summary: "the rolling reboot is stopped; run clustat for the cause"}
