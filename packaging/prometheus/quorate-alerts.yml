# Alerts for `quorate serve` and `quorate backup run`. docs/server/monitoring.md explains each of them.
# Each cluster must be one job of Prometheus, with a name that begins with "quorate".
groups:
  - name: quorate
    rules:
      - alert: QuorateMetricsMissing
        expr: absent(up{job=~"quorate.*"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus has no Quorate member among its targets."
          runbook: docs/server/monitoring.md#quoratemetricsmissing

      - alert: QuorateMemberDown
        expr: up{job=~"quorate.*"} == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook: docs/server/monitoring.md#quoratememberdown

      - alert: QuorateMajorityDown
        expr: |
          avg by (job) (
            up{job=~"quorate.*"}
            unless last_over_time(etcd_server_is_learner{job=~"quorate.*"}[1d]) == 1
          ) <= 0.5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape a majority of the voters of {{ $labels.job }}."
          runbook: docs/server/monitoring.md#quoratemajoritydown

      - alert: QuorateNoLeader
        expr: etcd_server_has_leader{job=~"quorate.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no leader."
          runbook: docs/server/monitoring.md#quoratenoleader

      # The members are scraped at different moments, so an election can briefly show two leaders.
      - alert: QuorateTwoLeaders
        expr: sum by (job) (etcd_server_is_leader{job=~"quorate.*"}) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has several leaders, so its members form several clusters."
          runbook: docs/server/monitoring.md#quoratetwoleaders

      - alert: QuorateMemberRestarting
        expr: changes(process_start_time_seconds{job=~"quorate.*"}[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarts repeatedly."
          runbook: docs/server/monitoring.md#quoratememberrestarting

      - alert: QuorateFrequentElections
        expr: |
          max by (job) (increase(etcd_server_leader_changes_seen_total{job=~"quorate.*"}[15m])) > 5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} changes frequently."
          runbook: docs/server/monitoring.md#quoratefrequentelections

      - alert: QuoratePeerDisconnected
        expr: etcd_network_active_peers{job=~"quorate.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not connected to the member {{ $labels.Remote }}."
          runbook: docs/server/monitoring.md#quoratepeerdisconnected

      # The members are scraped at different moments, so their newest indexes are not comparable.
      - alert: QuorateMemberBehind
        expr: |
          etcd_server_proposals_applied_total{job=~"quorate.*"}
          < on (job) group_left ()
          max by (job) (etcd_server_proposals_committed_total{job=~"quorate.*"} offset 1m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is more than a minute behind its cluster."
          runbook: docs/server/monitoring.md#quoratememberbehind

      # A member omits the metrics of its store only if it is fenced or if its disk is full.
      - alert: QuorateMemberFenced
        expr: |
          quorate_store_disk_full{job=~"quorate.*"} == 0
          unless etcd_debugging_mvcc_current_revision{job=~"quorate.*"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is running, but its replica has stopped."
          runbook: docs/server/monitoring.md#quoratememberfenced

      - alert: QuorateHealthChecksFailing
        expr: rate(etcd_server_health_failures{job=~"quorate.*"}[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} fails its health checks."
          runbook: docs/server/monitoring.md#quoratehealthchecksfailing

      # A member frees its spare files when the disk is full, so the gauge may soon return to 0.
      - alert: QuorateDiskFull
        expr: |
          max_over_time(quorate_store_disk_full{job=~"quorate.*"}[5m]) == 1
          or max_over_time(quorate_wal_disk_full{job=~"quorate.*"}[5m]) == 1
        labels:
          severity: critical
        annotations:
          summary: "A disk of {{ $labels.instance }} is full."
          runbook: docs/server/monitoring.md#quoratediskfull

      # By default, the quota follows the disks of a majority. A quota of 0 means no limit.
      - alert: QuorateQuotaFillingUp
        expr: |
          max by (job) (
            predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~"quorate.*"}[2h], 8 * 3600)
            / (etcd_server_quota_backend_bytes{job=~"quorate.*"} > 0)
          ) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The store of {{ $labels.job }} will reach its quota within 8 hours."
          runbook: docs/server/monitoring.md#quoratequotafillingup

      - alert: QuorateQuotaLow
        expr: |
          max by (job) (
            etcd_mvcc_db_total_size_in_bytes{job=~"quorate.*"}
            / (etcd_server_quota_backend_bytes{job=~"quorate.*"} > 0)
          ) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The store of {{ $labels.job }} uses more than 80% of its quota."
          runbook: docs/server/monitoring.md#quoratequotalow

      - alert: QuorateQuotaExhausted
        expr: |
          max by (job) (
            etcd_mvcc_db_total_size_in_bytes{job=~"quorate.*"}
            / (etcd_server_quota_backend_bytes{job=~"quorate.*"} > 0)
          ) > 0.95
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.job }} uses more than 95% of its quota."
          runbook: docs/server/monitoring.md#quoratequotaexhausted

      - alert: QuorateDiskSpaceLow
        expr: |
          quorate_disk_free_bytes{job=~"quorate.*"} < 500e6
          or quorate_disk_free_bytes{job=~"quorate.*", disk="store"}
          < on (job, instance) group_left () etcd_mvcc_db_total_size_in_bytes{job=~"quorate.*"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A disk of {{ $labels.instance }} is low on space."
          runbook: docs/server/monitoring.md#quoratediskspacelow

      - alert: QuorateMemoryLow
        expr: |
          quorate_index_memory_bytes{job=~"quorate.*"}
          / quorate_index_memory_limit_bytes{job=~"quorate.*"} > 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The key index of {{ $labels.instance }} is outgrowing its memory budget."
          runbook: docs/server/monitoring.md#quoratememorylow

      - alert: QuorateNoSpace
        expr: max by (job) (quorate_alarm_active{job=~"quorate.*", alarm="NOSPACE"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} rejects puts because of the NOSPACE alarm."
          runbook: docs/server/monitoring.md#quoratenospace

      - alert: QuorateCorruption
        expr: max by (job) (quorate_alarm_active{job=~"quorate.*", alarm="CORRUPT"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} rejects requests because of the CORRUPT alarm."
          runbook: docs/server/monitoring.md#quoratecorruption

      - alert: QuorateStoreFaulty
        expr: quorate_store_damaged{job=~"quorate.*"} + quorate_store_diverged{job=~"quorate.*"} > 0
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.instance }} is damaged, or differs from another member's."
          runbook: docs/server/monitoring.md#quoratestorefaulty

      - alert: QuorateStoreQuarantined
        expr: quorate_quarantined_stores{job=~"quorate.*"} > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps the quarantined store {{ $labels.directory }}."
          runbook: docs/server/monitoring.md#quoratestorequarantined

      - alert: QuorateMemberRepaired
        expr: increase(quorate_repairs_total{job=~"quorate.*", kind=~"store|replaced"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has repaired itself ({{ $labels.kind }})."
          runbook: docs/server/monitoring.md#quoratememberrepaired

      - alert: QuorateCertificateExpiring
        expr: quorate_certificate_expires_soon{job=~"quorate.*"} == 1
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires soon ({{ $labels.port }} port, {{ $labels.certificate }})."
          runbook: docs/server/monitoring.md#quoratecertificateexpiring

      # Lock and Campaign wait for other clients, so they also time out in a healthy cluster.
      - alert: QuorateRequestsFailing
        expr: |
          sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{
            job=~"quorate.*", grpc_type="unary", grpc_method!~"Lock|Campaign",
            grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal"}[2m]))
          /
          sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job=~"quorate.*"}[2m]))
          > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 5% of the {{ $labels.grpc_method }} calls to {{ $labels.instance }} fail."
          runbook: docs/server/monitoring.md#quoraterequestsfailing

      - alert: QuorateSlowRequests
        expr: |
          histogram_quantile(0.99, sum by (job, instance, type, le) (
            rate(etcd_server_request_duration_seconds_bucket{
              job=~"quorate.*", type=~"Range|Put|DeleteRange|Txn"}[5m])
          )) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} responds to {{ $labels.type }} requests slowly."
          runbook: docs/server/monitoring.md#quorateslowrequests

      - alert: QuorateSlowLeader
        expr: max by (job, member, symptom) (increase(quorate_slow_leader_handovers_total{job=~"quorate.*"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "The member {{ $labels.member }} was too slow to lead ({{ $labels.symptom }})."
          runbook: docs/server/monitoring.md#quorateslowleader

      # Keep this limit and the next one below half of --election-timeout.
      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~"quorate.*"}[5m])
          )) > 0.125
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} syncs its Raft log slowly."
          runbook: docs/server/monitoring.md#quorateslowdisk

      - alert: QuorateSlowNetwork
        expr: |
          histogram_quantile(0.99, sum by (job, instance, To, le) (
            rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~"quorate.*"}[5m])
          )) > 0.125
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Round trips from {{ $labels.instance }} to the member {{ $labels.To }} are slow."
          runbook: docs/server/monitoring.md#quorateslownetwork

      - alert: QuorateConnectionsHigh
        expr: sum by (job, instance) (quorate_client_connections{job=~"quorate.*"}) / on (job, instance) quorate_client_connections_limit > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is using more than 80% of its client connection limit."
          runbook: docs/server/monitoring.md#quorateconnectionshigh

      - alert: QuorateFileDescriptorsLow
        expr: process_open_fds{job=~"quorate.*"} / process_max_fds{job=~"quorate.*"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of its file descriptors."
          runbook: docs/server/monitoring.md#quoratefiledescriptorslow

      - alert: QuorateLogLinesDropped
        expr: increase(quorate_log_dropped_lines_total{job=~"quorate.*"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has dropped log lines."
          runbook: docs/server/monitoring.md#quorateloglinesdropped

      - alert: QuorateAuditRecordsDropped
        expr: increase(quorate_audit_dropped_records_total{job=~"quorate.*"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has dropped audit records."
          runbook: docs/server/monitoring.md#quorateauditrecordsdropped

  # Each recorder must be one job, with a name that begins with "backup-quorate".
  - name: quorate-backup
    rules:
      # A target of service discovery disappears with its pod, so `up == 0` would not notice this.
      - alert: QuorateBackupDown
        expr: |
          group by (job) (last_over_time(up{job=~"backup-quorate.*"}[1d]))
          unless on (job) up{job=~"backup-quorate.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape the recorder of {{ $labels.job }}."
          runbook: docs/server/monitoring.md#quoratebackupdown

      - alert: QuorateBackupLagging
        expr: quorate_backup_lag_seconds{job=~"backup-quorate.*"} > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup of {{ $labels.instance }} is more than a minute behind its cluster."
          runbook: docs/server/monitoring.md#quoratebackuplagging

      - alert: QuorateBackupSnapshotFailing
        expr: quorate_backup_snapshot_failing{job=~"backup-quorate.*"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot save a snapshot."
          runbook: docs/server/monitoring.md#quoratebackupsnapshotfailing

      - alert: QuorateBackupGap
        expr: time() - quorate_backup_gap_timestamp_seconds{job=~"backup-quorate.*"} < 3600
        labels:
          severity: warning
        annotations:
          summary: "The backup of {{ $labels.instance }} has a new gap."
          runbook: docs/server/monitoring.md#quoratebackupgap

      - alert: QuorateBackupNewHistory
        expr: time() - quorate_backup_new_history_timestamp_seconds{job=~"backup-quorate.*"} < 3600
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has noticed that its cluster was restored or replaced."
          runbook: docs/server/monitoring.md#quoratebackupnewhistory
