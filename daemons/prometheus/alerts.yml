# Prometheus alert rules for the services' /metrics. See docs/operator/monitoring.md.
groups:
  - name: cyborg
    rules:
      - alert: CyborgServiceDown
        expr: >-
          up == 0 and on (job, instance) max_over_time(cyborg_build_info[1d])
          unless on (job, instance) (max_over_time(cyborg_agent_host[1d]) and on (host) cyborg_host_drained)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The Cyborg service at {{ $labels.instance }} is down. Read its log.
      - alert: CyborgServiceNotReady
        expr: cyborg_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The Cyborg service at {{ $labels.instance }} is not ready. /readyz gives the reason.
      - alert: CyborgJobOverdue
        expr: time() - cyborg_job_last_success_timestamp_seconds > cyborg_job_max_age_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The job {{ $labels.name }} at {{ $labels.instance }} keeps failing. Search the log for "periodic job failed".
      - alert: CyborgBrokerBlocked
        expr: max(cyborg_amqp_blocked) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: RabbitMQ blocks publishers. Free memory or disk space on its nodes.
      - alert: CyborgConfigReloadFailed
        expr: cyborg_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The service at {{ $labels.instance }} rejected its new configuration. Run its check-config command.
      - alert: CyborgAPIErrors
        expr: sum(rate(cyborg_api_requests_total{code=~"5.."}[5m])) / sum(rate(cyborg_api_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 5% of API requests fail or are refused. Read the log of cyborg-api.
      - alert: CyborgHostStale
        expr: max by (host) (cyborg_host_stale) == 1 unless on (host) cyborg_host_drained
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Host {{ $labels.host }} has stopped reporting. Check its cyborg-agent.
      - alert: CyborgHostsLate
        expr: max(cyborg_hosts_late) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Reports are overdue, but the hosts are not marked stale. Check the message bus.
      - alert: CyborgCardLost
        expr: max by (host, address, problem) (cyborg_card_problem{health="lost"}) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Card {{ $labels.address }} of {{ $labels.host }} has left the PCI bus. Run cyborg-manage host show {{ $labels.host }}.
      - alert: CyborgCardFaulty
        expr: max by (host, address, problem) (cyborg_card_problem{health="faulty"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Card {{ $labels.address }} of {{ $labels.host }} is unusable ({{ $labels.problem }}). Run cyborg-manage host show {{ $labels.host }}.
      - alert: CyborgCardDegraded
        expr: max by (host, address, problem) (cyborg_card_problem{health="degraded"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Card {{ $labels.address }} of {{ $labels.host }} is degraded ({{ $labels.problem }}). Run cyborg-manage host show {{ $labels.host }}.
      - alert: CyborgNoSchedulableUnits
        expr: max by (resource_class) (cyborg_schedulable_units) == 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: No {{ $labels.resource_class }} unit is schedulable. Run cyborg-manage capacity.
      - alert: CyborgOrphanedARQs
        expr: max(cyborg_arq_orphaned) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: ARQs hold devices without a Placement allocation. Run cyborg-manage arq list --orphaned.
      - alert: CyborgReservationsChanged
        expr: sum(increase(cyborg_placement_reserved_mismatch_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: Another client removes Cyborg's reservations in Placement. Look for a Python conductor.
      - alert: CyborgEraseFailed
        expr: cyborg_nvme_devices{state="error"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An NVMe erase failed at {{ $labels.instance }}. Run cyborg-agent nvme status there.
      - alert: CyborgEraseStalled
        expr: cyborg_nvme_cleanup_stalled == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The erase of {{ $labels.address }} at {{ $labels.instance }} makes no progress. Read the kernel log.
      - alert: CyborgEraseOverdue
        expr: max(cyborg_nvme_cleanups_overdue) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An NVMe erase has been pending or running for over an hour. Run cyborg-manage nvme list.
      - alert: CyborgDriveNeedsOperator
        expr: cyborg_nvme_drives_waiting > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A drive at {{ $labels.instance }} is unschedulable until an operator acts. Run cyborg-agent nvme status there.
      - alert: CyborgDriveHealthWarning
        expr: cyborg_nvme_drive_health_warning == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Drive {{ $labels.address }} at {{ $labels.instance }} is worn or hot. Run cyborg-agent nvme status there.
