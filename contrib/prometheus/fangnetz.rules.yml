# Prometheus alert rules for the metrics of luci(8). Copy this file next to prometheus.yml and list
# it in rule_files. docs/alarms.md lists the alarm behind each alert.
groups:
  - name: fangnetz
    rules:
      - alert: ClusterAlarm
        expr: max without (instance, rule) (fangnetz_alarm{rule="ClusterAlarm"})
        for: 1m
        annotations: {summary: "{{ $labels.code }}: {{ $labels.subject }}; cmand doctor shows the cause and what to do"}
      - alert: ClusterLastingAlarm
        expr: max without (instance, rule) (fangnetz_alarm{rule="ClusterLastingAlarm"})
        for: 5m
        annotations: {summary: "{{ $labels.code }}: {{ $labels.subject }}; cmand doctor shows the cause and what to do"}
      - alert: ClusterReminder
        expr: max without (instance, rule) (fangnetz_alarm{rule="ClusterReminder"})
        for: 60m
        annotations: {summary: "{{ $labels.code }}: {{ $labels.subject }}; cmand doctor shows the cause and what to do"}
      - alert: ClusterQuorumLost
        expr: ha_cluster_corosync_quorate == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no quorum and cannot start services"}
      - alert: ClusterQuorumDeviceOffline
        expr: fangnetz_quorum_device_voting == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has lost the votes of the quorum {{ $labels.kind }}"}
      - alert: ClusterNodeOffline
        expr: >-
          ha_cluster_pacemaker_nodes{status="online"} == 0 unless on (instance, node)
          (fangnetz_node_reboot_step{step="rebooting"} and on (instance) fangnetz_rolling_reboot{state="stopped"} == 0)
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} is offline"}
      - alert: ClusterResourceFailed
        expr: ha_cluster_pacemaker_resources{status="failed"} == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.resource }} failed to stop and needs manual recovery"}
      - alert: ClusterMachineSeenTwice
        expr: fangnetz_service_duplicates > 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.service }} runs on {{ $value }} nodes (split brain)"}
      - alert: ClusterFencingFails
        expr: fangnetz_fencing_attempts > 0 and fangnetz_fencing_waiting_seconds > 120
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} cannot be fenced; its services may still be running and cannot fail over"}
      - alert: ClusterResourceStopped
        expr: >-
          ha_cluster_pacemaker_resources{role="stopped", managed="true", status="active"} == 0 unless on (instance, resource)
          label_replace(fangnetz_alarm{code=~"service_.*"}, "resource", "$1", "subject", "(.*)")
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.resource }} is enabled but not started"}
      - alert: CorosyncRingFaulty
        expr: ha_cluster_corosync_ring_errors > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot reach a member on {{ $value }} of its links"}
      - alert: ClusterServiceRestarts
        expr: ha_cluster_pacemaker_fail_count > 2
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.resource }} was restarted {{ $value }} times on {{ $labels.node }}"}
      - alert: ClusterNodeUnusable
        expr: fangnetz_node_unusable == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node }} cannot run services"}
      - alert: ClusterVMRecordBehind
        expr: fangnetz_vm_record_behind == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "a node lacks the current state of {{ $labels.service }}"}
      - alert: ClusterVMNoFailoverTarget
        expr: fangnetz_vm_no_failover_target == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.service }} has no working failover target; run cmand doctor"}
      - alert: ClusterServicesUnprotected
        expr: >-
          fangnetz_services_unprotected > 0 unless on (instance)
          (fangnetz_alarms unless on (instance) fangnetz_alarm{code="unprotected"})
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} of the services would not survive a node failure; run cmand doctor"}
      - alert: ClusterMigrationStalled
        expr: fangnetz_migration_bytes_per_second < 1048576
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the migration of {{ $labels.service }} to {{ $labels.to }} is slower than 1 MiB/s"}
      - alert: ClusterClockWrong
        expr: fangnetz_node_clock_offset_seconds > 5 or fangnetz_node_clock_offset_seconds < -5
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the clock of {{ $labels.node }} differs by {{ $value }} s from the other nodes"}
      - alert: ClusterUnobserved
        expr: ha_cluster_scrape_success == 0
        for: 3m
        labels: {severity: warning}
        annotations: {summary: "cmand on {{ $labels.instance }} is not responding"}
      - alert: ClusterExporterDown
        expr: up == 0 and on (job) max_over_time(ha_cluster_scrape_success[7d])
        for: 3m
        labels: {severity: warning}
        annotations: {summary: "the exporter on {{ $labels.instance }} is down"}
      - alert: ClusterServiceUnavailable
        expr: fangnetz_service_incident{kind=~"down|blocked"} == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.service }} should be running but is {{ $labels.kind }}"}
      - alert: ClusterVMImpaired
        expr: fangnetz_service_incident{kind="impaired"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.service }} is started but does not work; run clustat for the cause"}
      - alert: ClusterServiceDegraded
        expr: fangnetz_service_incident{kind="degraded"} == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "a non-critical resource of {{ $labels.service }} has failed"}
      - alert: ClusterInMaintenance
        expr: fangnetz_maintenance == 1
        for: 60m
        labels: {severity: warning}
        annotations: {summary: "maintenance mode has been on for an hour; services do not fail over"}
      - alert: ClusterRebootStopped
        expr: fangnetz_rolling_reboot{state="stopped"} == 1
        labels: {severity: warning}
        annotations: {summary: "the rolling reboot is stopped; run clustat for the cause"}
