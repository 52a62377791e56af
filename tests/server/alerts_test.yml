# Tests of the alerts for `promtool test rules`. monitoring_test.py runs them.
# A series has one value per minute: `1x20` is 1 until minute 20, and `0+6x20` grows by 6 per minute.
rule_files:
  - ../../packaging/prometheus/quorate-alerts.yml
tests:
  - name: QuorateMetricsMissing fires if the job has another name
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="a"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateMetricsMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus has no Quorate member among its targets.
              runbook: docs/server/monitoring.md#quoratemetricsmissing
  - name: QuorateMetricsMissing does not fire if the name of the job has a suffix
    interval: 1m
    input_series:
      - {series: 'up{job="quorate-events", instance="a"}', values: '1x20'}
    alert_rule_test:
      - {alertname: QuorateMetricsMissing, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemberDown fires if one member is down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x20'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateMemberDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: Prometheus cannot scrape a.
              runbook: docs/server/monitoring.md#quoratememberdown
  - name: QuorateMemberDown does not fire if a member restarts
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x18 0 0'}
    alert_rule_test:
      - {alertname: QuorateMemberDown, eval_time: 20m, exp_alerts: []}

  - name: QuorateMajorityDown fires if two of four voters are down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'up{job="quorate", instance="b"}', values: '0x20'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x20'}
      - {series: 'up{job="quorate", instance="d"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateMajorityDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: Prometheus cannot scrape a majority of the voters of quorate.
              runbook: docs/server/monitoring.md#quoratemajoritydown
  - name: QuorateMajorityDown does not fire if one of three voters and a learner are down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x20'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x20'}
      - {series: 'up{job="quorate", instance="d"}', values: '0x20'}
      - {series: 'etcd_server_is_learner{job="quorate", instance="d"}', values: '1 stale'}
    alert_rule_test:
      - {alertname: QuorateMajorityDown, eval_time: 20m, exp_alerts: []}

  - name: QuorateNoLeader fires if a member has lost its leader
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="quorate", instance="a"}', values: '1x10 0x9'}
    alert_rule_test:
      - alertname: QuorateNoLeader
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: a has no leader.
              runbook: docs/server/monitoring.md#quoratenoleader
  - name: QuorateNoLeader does not fire if an election has just begun
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="quorate", instance="a"}', values: '1x19 0'}
    alert_rule_test:
      - {alertname: QuorateNoLeader, eval_time: 20m, exp_alerts: []}

  - name: QuorateTwoLeaders fires if two members keep leading
    interval: 1m
    input_series:
      - {series: 'etcd_server_is_leader{job="quorate", instance="a"}', values: '1x20'}
      - {series: 'etcd_server_is_leader{job="quorate", instance="b"}', values: '1x20'}
      - {series: 'etcd_server_is_leader{job="quorate", instance="c"}', values: '0x20'}
    alert_rule_test:
      - alertname: QuorateTwoLeaders
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: quorate has several leaders, so its members form several clusters.
              runbook: docs/server/monitoring.md#quoratetwoleaders
  - name: QuorateTwoLeaders does not fire during an election, or for the leader of another job
    interval: 1m
    input_series:
      - {series: 'etcd_server_is_leader{job="quorate", instance="a"}', values: '1x20'}
      - {series: 'etcd_server_is_leader{job="quorate", instance="b"}', values: '0x19 1'}
      - {series: 'etcd_server_is_leader{job="quorate-events", instance="c"}', values: '1x20'}
    alert_rule_test:
      - {alertname: QuorateTwoLeaders, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemberRestarting fires if a member restarts three times
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="quorate", instance="a"}', values: '0x5 300x4 600x4 900x4'}
    alert_rule_test:
      - alertname: QuorateMemberRestarting
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a restarts repeatedly.
              runbook: docs/server/monitoring.md#quoratememberrestarting
  - name: QuorateMemberRestarting does not fire if a member restarts twice
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="quorate", instance="a"}', values: '0x10 600x4 900x4'}
    alert_rule_test:
      - {alertname: QuorateMemberRestarting, eval_time: 20m, exp_alerts: []}

  - name: QuorateFrequentElections fires if the leader changes every minute
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="quorate", instance="a"}', values: '1+1x20'}
    alert_rule_test:
      - alertname: QuorateFrequentElections
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: The leader of quorate changes frequently.
              runbook: docs/server/monitoring.md#quoratefrequentelections
  - name: QuorateFrequentElections does not fire if a rolling restart changes the leader three times
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="quorate", instance="a"}', values: '7x10 8 1 2x7'}
    alert_rule_test:
      - {alertname: QuorateFrequentElections, eval_time: 20m, exp_alerts: []}

  - name: QuoratePeerDisconnected fires if a connection stays closed
    interval: 1m
    input_series:
      - {series: 'etcd_network_active_peers{job="quorate", instance="a", Remote="b2"}', values: '0x20'}
    alert_rule_test:
      - alertname: QuoratePeerDisconnected
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, Remote: b2}
            exp_annotations:
              summary: a is not connected to the member b2.
              runbook: docs/server/monitoring.md#quoratepeerdisconnected
  - name: QuoratePeerDisconnected does not fire if a peer restarts
    interval: 1m
    input_series:
      - {series: 'etcd_network_active_peers{job="quorate", instance="a", Remote="b2"}', values: '1x18 0 0'}
    alert_rule_test:
      - {alertname: QuoratePeerDisconnected, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemberBehind fires if a member receives no entries
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_applied_total{job="quorate", instance="a"}', values: '5x20'}
      - {series: 'etcd_server_proposals_committed_total{job="quorate", instance="a"}', values: '5x20'}
      - {series: 'etcd_server_proposals_committed_total{job="quorate", instance="b"}', values: '5+1x20'}
    alert_rule_test:
      - alertname: QuorateMemberBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a is more than a minute behind its cluster.
              runbook: docs/server/monitoring.md#quoratememberbehind
  - name: QuorateMemberBehind does not fire if a member of a busy cluster is seconds behind
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_applied_total{job="quorate", instance="a"}', values: '0+600000x20'}
      - {series: 'etcd_server_proposals_committed_total{job="quorate", instance="b"}', values: '50000+600000x20'}
    alert_rule_test:
      - {alertname: QuorateMemberBehind, eval_time: 20m, exp_alerts: []}
  - name: QuorateMemberBehind does not fire if an idle cluster has a lower index than another cluster
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_applied_total{job="quorate", instance="a"}', values: '5x20'}
      - {series: 'etcd_server_proposals_committed_total{job="quorate", instance="a"}', values: '5x20'}
      - {series: 'etcd_server_proposals_committed_total{job="quorate-events", instance="x"}', values: '900x20'}
    alert_rule_test:
      - {alertname: QuorateMemberBehind, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemberFenced fires if the metrics of the store disappear
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'etcd_debugging_mvcc_current_revision{job="quorate", instance="a"}', values: '7x5 stale'}
    alert_rule_test:
      - alertname: QuorateMemberFenced
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: a is running, but its replica has stopped.
              runbook: docs/server/monitoring.md#quoratememberfenced
  - name: QuorateMemberFenced does not fire if the store answers
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'etcd_debugging_mvcc_current_revision{job="quorate", instance="a"}', values: '7x20'}
    alert_rule_test:
      - {alertname: QuorateMemberFenced, eval_time: 20m, exp_alerts: []}
  - name: QuorateMemberFenced does not fire if the disk is full
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '1x20'}
    alert_rule_test:
      - {alertname: QuorateMemberFenced, eval_time: 20m, exp_alerts: []}

  - name: QuorateHealthChecksFailing fires if every check fails
    interval: 1m
    input_series:
      - {series: 'etcd_server_health_failures{job="quorate", instance="a"}', values: '0+6x20'}
    alert_rule_test:
      - alertname: QuorateHealthChecksFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a fails its health checks.
              runbook: docs/server/monitoring.md#quoratehealthchecksfailing
  - name: QuorateHealthChecksFailing does not fire if one check fails
    interval: 1m
    input_series:
      - {series: 'etcd_server_health_failures{job="quorate", instance="a"}', values: '0x18 1 1'}
    alert_rule_test:
      - {alertname: QuorateHealthChecksFailing, eval_time: 20m, exp_alerts: []}

  - name: QuorateDiskFull fires if a disk is full from time to time
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '0x16 1 0 1 0'}
    alert_rule_test:
      - alertname: QuorateDiskFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: A disk of a is full.
              runbook: docs/server/monitoring.md#quoratediskfull
  - name: QuorateDiskFull fires if the disk of the log is full
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'quorate_wal_disk_full{job="quorate", instance="a"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateDiskFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: A disk of a is full.
              runbook: docs/server/monitoring.md#quoratediskfull
  - name: QuorateDiskFull does not fire if a disk has had room for ten minutes
    interval: 1m
    input_series:
      - {series: 'quorate_store_disk_full{job="quorate", instance="a"}', values: '1x10 0x9'}
    alert_rule_test:
      - {alertname: QuorateDiskFull, eval_time: 20m, exp_alerts: []}

  - name: QuorateQuotaFillingUp fires if the store grows fast
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '0+2x180'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x180'}
    alert_rule_test:
      - alertname: QuorateQuotaFillingUp
        eval_time: 3h
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: The store of quorate will reach its quota within 8 hours.
              runbook: docs/server/monitoring.md#quoratequotafillingup
  - name: QuorateQuotaFillingUp does not fire if the store grows slowly
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '0+1x180'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x180'}
    alert_rule_test:
      - {alertname: QuorateQuotaFillingUp, eval_time: 3h, exp_alerts: []}
  - name: QuorateQuotaFillingUp does not fire if there is no quota
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '0+2x180'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '0x180'}
    alert_rule_test:
      - {alertname: QuorateQuotaFillingUp, eval_time: 3h, exp_alerts: []}

  - name: QuorateQuotaLow fires if 81% are used
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '810x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - alertname: QuorateQuotaLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: The store of quorate uses more than 80% of its quota.
              runbook: docs/server/monitoring.md#quoratequotalow
  - name: QuorateQuotaLow does not fire if 79% are used
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '790x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: QuorateQuotaLow, eval_time: 20m, exp_alerts: []}
  - name: QuorateQuotaLow does not fire if there is no quota
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '810x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateQuotaLow, eval_time: 20m, exp_alerts: []}

  - name: QuorateQuotaExhausted fires if 96% are used
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '960x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - alertname: QuorateQuotaExhausted
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: The store of quorate uses more than 95% of its quota.
              runbook: docs/server/monitoring.md#quoratequotaexhausted
  - name: QuorateQuotaExhausted does not fire if 94% are used
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '940x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: QuorateQuotaExhausted, eval_time: 20m, exp_alerts: []}
  - name: QuorateQuotaExhausted does not fire if there is no quota
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '960x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="quorate", instance="a"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateQuotaExhausted, eval_time: 20m, exp_alerts: []}

  - name: QuorateDiskSpaceLow fires if 490 MB are free
    interval: 1m
    input_series:
      - {series: 'quorate_disk_free_bytes{job="quorate", instance="a", disk="log"}', values: '490000000x20'}
    alert_rule_test:
      - alertname: QuorateDiskSpaceLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, disk: log}
            exp_annotations:
              summary: A disk of a is low on space.
              runbook: docs/server/monitoring.md#quoratediskspacelow
  - name: QuorateDiskSpaceLow fires if a second copy of the store does not fit
    interval: 1m
    input_series:
      - {series: 'quorate_disk_free_bytes{job="quorate", instance="a", disk="store"}', values: '2000000000x20'}
      - {series: 'quorate_disk_free_bytes{job="quorate", instance="b", disk="store"}', values: '4000000000x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="a"}', values: '3000000000x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate", instance="b"}', values: '3000000000x20'}
    alert_rule_test:
      - alertname: QuorateDiskSpaceLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, disk: store}
            exp_annotations:
              summary: A disk of a is low on space.
              runbook: docs/server/monitoring.md#quoratediskspacelow
  - name: QuorateDiskSpaceLow does not fire if 510 MB are free
    interval: 1m
    input_series:
      - {series: 'quorate_disk_free_bytes{job="quorate", instance="a", disk="log"}', values: '510000000x20'}
    alert_rule_test:
      - {alertname: QuorateDiskSpaceLow, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemoryLow fires for the member whose index uses 81% of its share
    interval: 1m
    input_series:
      - {series: 'quorate_index_memory_bytes{job="quorate", instance="a"}', values: '810x20'}
      - {series: 'quorate_index_memory_bytes{job="quorate", instance="b"}', values: '810x20'}
      - {series: 'quorate_index_memory_limit_bytes{job="quorate", instance="a"}', values: '1000x20'}
      - {series: 'quorate_index_memory_limit_bytes{job="quorate", instance="b"}', values: '2000x20'}
    alert_rule_test:
      - alertname: QuorateMemoryLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: The key index of a is outgrowing its memory budget.
              runbook: docs/server/monitoring.md#quoratememorylow
  - name: QuorateMemoryLow does not fire if the index uses 79% of its share
    interval: 1m
    input_series:
      - {series: 'quorate_index_memory_bytes{job="quorate", instance="a"}', values: '790x20'}
      - {series: 'quorate_index_memory_limit_bytes{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: QuorateMemoryLow, eval_time: 20m, exp_alerts: []}

  - name: QuorateNoSpace fires if the alarm is active
    interval: 1m
    input_series:
      - {series: 'quorate_alarm_active{job="quorate", instance="a", alarm="NOSPACE"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateNoSpace
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: quorate rejects puts because of the NOSPACE alarm.
              runbook: docs/server/monitoring.md#quoratenospace
  - name: QuorateNoSpace does not fire if the alarm is not active
    interval: 1m
    input_series:
      - {series: 'quorate_alarm_active{job="quorate", instance="a", alarm="NOSPACE"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateNoSpace, eval_time: 20m, exp_alerts: []}

  - name: QuorateCorruption fires if the alarm is active
    interval: 1m
    input_series:
      - {series: 'quorate_alarm_active{job="quorate", instance="a", alarm="CORRUPT"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateCorruption
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: quorate rejects requests because of the CORRUPT alarm.
              runbook: docs/server/monitoring.md#quoratecorruption
  - name: QuorateCorruption does not fire if the alarm is not active
    interval: 1m
    input_series:
      - {series: 'quorate_alarm_active{job="quorate", instance="a", alarm="CORRUPT"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateCorruption, eval_time: 20m, exp_alerts: []}

  - name: QuorateStoreFaulty fires if a store differs
    interval: 1m
    input_series:
      - {series: 'quorate_store_damaged{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'quorate_store_diverged{job="quorate", instance="a"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateStoreFaulty
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: The store of a is damaged, or differs from another member's.
              runbook: docs/server/monitoring.md#quoratestorefaulty
  - name: QuorateStoreFaulty does not fire if the store is intact
    interval: 1m
    input_series:
      - {series: 'quorate_store_damaged{job="quorate", instance="a"}', values: '0x20'}
      - {series: 'quorate_store_diverged{job="quorate", instance="a"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateStoreFaulty, eval_time: 20m, exp_alerts: []}

  - name: QuorateStoreQuarantined fires while a member keeps such a store
    interval: 1m
    input_series:
      - {series: 'quorate_quarantined_stores{job="quorate", instance="a", directory="store.quarantined-7"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateStoreQuarantined
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, directory: store.quarantined-7}
            exp_annotations:
              summary: a keeps the quarantined store store.quarantined-7.
              runbook: docs/server/monitoring.md#quoratestorequarantined
  - name: QuorateStoreQuarantined does not fire without such a store
    interval: 1m
    input_series:
      - {series: 'quorate_quarantined_stores{job="quorate", instance="a", directory="none"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateStoreQuarantined, eval_time: 20m, exp_alerts: []}

  - name: QuorateMemberRepaired fires if a member has replaced its store
    interval: 1m
    input_series:
      - {series: 'quorate_repairs_total{job="quorate", instance="a", kind="store"}', values: '0x9 _ 1x9'}
    alert_rule_test:
      - alertname: QuorateMemberRepaired
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, kind: store}
            exp_annotations:
              summary: a has repaired itself (store).
              runbook: docs/server/monitoring.md#quoratememberrepaired
  - name: QuorateMemberRepaired does not fire for an old repair or a new member
    interval: 1m
    input_series:
      - {series: 'quorate_repairs_total{job="quorate", instance="a", kind="store"}', values: '1x20'}
      - {series: 'quorate_repairs_total{job="quorate", instance="a", kind="joined"}', values: '0x9 1x10'}
    alert_rule_test:
      - {alertname: QuorateMemberRepaired, eval_time: 20m, exp_alerts: []}

  - name: QuorateCertificateExpiring fires for a CA
    interval: 1m
    input_series:
      - {series: 'quorate_certificate_expires_soon{job="quorate", instance="a", port="peer", certificate="ca"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, port: peer, certificate: ca}
            exp_annotations:
              summary: A certificate of a expires soon (peer port, ca).
              runbook: docs/server/monitoring.md#quoratecertificateexpiring
  - name: QuorateCertificateExpiring does not fire for a short life alone
    interval: 1m
    input_series:
      - {series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate", instance="a", port="peer", certificate="own"}', values: '7200x20'}
      - {series: 'quorate_certificate_expires_soon{job="quorate", instance="a", port="peer", certificate="own"}', values: '0x20'}
    alert_rule_test:
      - {alertname: QuorateCertificateExpiring, eval_time: 20m, exp_alerts: []}

  - name: QuorateRequestsFailing fires if some puts fail among many reads
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Put", grpc_code="ResourceExhausted"}', values: '0+6x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Put", grpc_code="OK"}', values: '0+94x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Range", grpc_code="OK"}', values: '0+9000x20'}
    alert_rule_test:
      - alertname: QuorateRequestsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a, grpc_method: Put}
            exp_annotations:
              summary: More than 5% of the Put calls to a fail.
              runbook: docs/server/monitoring.md#quoraterequestsfailing
  - name: QuorateRequestsFailing does not fire if few calls fail, apart from mistakes of clients, locks and streams
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Put", grpc_code="Unavailable"}', values: '0+4x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Put", grpc_code="OK"}', values: '0+46x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Put", grpc_code="InvalidArgument"}', values: '0+50x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="unary", grpc_method="Lock", grpc_code="DeadlineExceeded"}', values: '0+9x20'}
      - {series: 'grpc_server_handled_total{job="quorate", instance="a", grpc_type="bidi_stream", grpc_method="Watch", grpc_code="Unavailable"}', values: '0+9x20'}
    alert_rule_test:
      - {alertname: QuorateRequestsFailing, eval_time: 20m, exp_alerts: []}

  - name: QuorateSlowRequests fires if 2% of the puts are slow
    interval: 1m
    input_series:
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="0.512", type="Put"}', values: '0+980x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="1.024", type="Put"}', values: '0+1000x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="+Inf", type="Put"}', values: '0+1000x20'}
    alert_rule_test:
      - alertname: QuorateSlowRequests
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, type: Put}
            exp_annotations:
              summary: a responds to Put requests slowly.
              runbook: docs/server/monitoring.md#quorateslowrequests
  - name: QuorateSlowRequests does not fire if only logins and a few puts are slow
    interval: 1m
    input_series:
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="0.256", type="Put"}', values: '0+995x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="1.024", type="Put"}', values: '0+1000x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="+Inf", type="Put"}', values: '0+1000x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="0.512", type="Authenticate"}', values: '0+0x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="1.024", type="Authenticate"}', values: '0+1000x20'}
      - {series: 'etcd_server_request_duration_seconds_bucket{job="quorate", instance="a", le="+Inf", type="Authenticate"}', values: '0+1000x20'}
    alert_rule_test:
      - {alertname: QuorateSlowRequests, eval_time: 20m, exp_alerts: []}

  - name: QuorateSlowLeader fires once for a handover that all members have counted
    interval: 1m
    input_series:
      - {series: 'quorate_slow_leader_handovers_total{job="quorate", instance="a", member="7f", symptom="cpu"}', values: '0 0 1x80'}
      - {series: 'quorate_slow_leader_handovers_total{job="quorate", instance="b", member="7f", symptom="cpu"}', values: '0 0 1x80'}
    alert_rule_test:
      - alertname: QuorateSlowLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, member: 7f, symptom: cpu}
            exp_annotations:
              summary: The member 7f was too slow to lead (cpu).
              runbook: docs/server/monitoring.md#quorateslowleader
  - name: QuorateSlowLeader does not fire an hour after a handover
    interval: 1m
    input_series:
      - {series: 'quorate_slow_leader_handovers_total{job="quorate", instance="a", member="7f", symptom="cpu"}', values: '0 0 1x80'}
    alert_rule_test:
      - {alertname: QuorateSlowLeader, eval_time: 70m, exp_alerts: []}

  - name: QuorateSlowDisk fires if 2% of the syncs are slow
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="0.128"}', values: '0+980x20'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="0.256"}', values: '0+1000x20'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="+Inf"}', values: '0+1000x20'}
    alert_rule_test:
      - alertname: QuorateSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a syncs its Raft log slowly.
              runbook: docs/server/monitoring.md#quorateslowdisk
  - name: QuorateSlowDisk does not fire if 0.5% of the syncs are slow
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="0.064"}', values: '0+995x20'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="0.256"}', values: '0+1000x20'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate", instance="a", le="+Inf"}', values: '0+1000x20'}
    alert_rule_test:
      - {alertname: QuorateSlowDisk, eval_time: 20m, exp_alerts: []}

  - name: QuorateSlowNetwork fires if 2% of the pings are slow
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="0.2048", To="b2"}', values: '0+980x20'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="0.4096", To="b2"}', values: '0+1000x20'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="+Inf", To="b2"}', values: '0+1000x20'}
    alert_rule_test:
      - alertname: QuorateSlowNetwork
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a, To: b2}
            exp_annotations:
              summary: Round trips from a to the member b2 are slow.
              runbook: docs/server/monitoring.md#quorateslownetwork
  - name: QuorateSlowNetwork does not fire if 0.5% of the pings are slow
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="0.1024", To="b2"}', values: '0+995x20'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="0.4096", To="b2"}', values: '0+1000x20'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="quorate", instance="a", le="+Inf", To="b2"}', values: '0+1000x20'}
    alert_rule_test:
      - {alertname: QuorateSlowNetwork, eval_time: 20m, exp_alerts: []}

  - name: QuorateConnectionsHigh fires if 81% are open
    interval: 1m
    input_series:
      - {series: 'quorate_client_connections{job="quorate", instance="a", state="authenticated"}', values: '500x20'}
      - {series: 'quorate_client_connections{job="quorate", instance="a", state="unauthenticated"}', values: '310x20'}
      - {series: 'quorate_client_connections_limit{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - alertname: QuorateConnectionsHigh
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a is using more than 80% of its client connection limit.
              runbook: docs/server/monitoring.md#quorateconnectionshigh
  - name: QuorateConnectionsHigh does not fire if 79% are open
    interval: 1m
    input_series:
      - {series: 'quorate_client_connections{job="quorate", instance="a", state="authenticated"}', values: '500x20'}
      - {series: 'quorate_client_connections{job="quorate", instance="a", state="unauthenticated"}', values: '290x20'}
      - {series: 'quorate_client_connections_limit{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: QuorateConnectionsHigh, eval_time: 20m, exp_alerts: []}

  - name: QuorateFileDescriptorsLow fires if 81% are used
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="quorate", instance="a"}', values: '810x20'}
      - {series: 'process_max_fds{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - alertname: QuorateFileDescriptorsLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a uses more than 80% of its file descriptors.
              runbook: docs/server/monitoring.md#quoratefiledescriptorslow
  - name: QuorateFileDescriptorsLow does not fire if 79% are used
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="quorate", instance="a"}', values: '790x20'}
      - {series: 'process_max_fds{job="quorate", instance="a"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: QuorateFileDescriptorsLow, eval_time: 20m, exp_alerts: []}

  - name: QuorateLogLinesDropped fires if an output has just failed
    interval: 1m
    input_series:
      - {series: 'quorate_log_dropped_lines_total{job="quorate", instance="a"}', values: '0x18 3 3'}
    alert_rule_test:
      - alertname: QuorateLogLinesDropped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a has dropped log lines.
              runbook: docs/server/monitoring.md#quorateloglinesdropped
  - name: QuorateLogLinesDropped does not fire if an output failed long ago
    interval: 1m
    input_series:
      - {series: 'quorate_log_dropped_lines_total{job="quorate", instance="a"}', values: '3x20'}
    alert_rule_test:
      - {alertname: QuorateLogLinesDropped, eval_time: 20m, exp_alerts: []}

  - name: QuorateAuditRecordsDropped fires if an output has just failed
    interval: 1m
    input_series:
      - {series: 'quorate_audit_dropped_records_total{job="quorate", instance="a"}', values: '0x18 3 3'}
    alert_rule_test:
      - alertname: QuorateAuditRecordsDropped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: a has dropped audit records.
              runbook: docs/server/monitoring.md#quorateauditrecordsdropped
  - name: QuorateAuditRecordsDropped does not fire if an output failed long ago
    interval: 1m
    input_series:
      - {series: 'quorate_audit_dropped_records_total{job="quorate", instance="a"}', values: '3x20'}
    alert_rule_test:
      - {alertname: QuorateAuditRecordsDropped, eval_time: 20m, exp_alerts: []}

  - name: QuorateBackupDown fires if the recorder is down, and no alert takes it for a member
    interval: 1m
    input_series:
      - {series: 'up{job="backup-quorate", instance="r"}', values: '0x20'}
    alert_rule_test:
      - alertname: QuorateBackupDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: backup-quorate}
            exp_annotations:
              summary: Prometheus cannot scrape the recorder of backup-quorate.
              runbook: docs/server/monitoring.md#quoratebackupdown
      - {alertname: QuorateMemberDown, eval_time: 20m, exp_alerts: []}
      - {alertname: QuorateMajorityDown, eval_time: 20m, exp_alerts: []}
  - name: QuorateBackupDown fires if the target has disappeared
    interval: 1m
    input_series:
      - {series: 'up{job="backup-quorate", instance="r"}', values: '1x5 stale'}
    alert_rule_test:
      - alertname: QuorateBackupDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: backup-quorate}
            exp_annotations:
              summary: Prometheus cannot scrape the recorder of backup-quorate.
              runbook: docs/server/monitoring.md#quoratebackupdown
  - name: QuorateBackupDown does not fire if the recorder restarts
    interval: 1m
    input_series:
      - {series: 'up{job="backup-quorate", instance="r"}', values: '1x18 0 0'}
    alert_rule_test:
      - {alertname: QuorateBackupDown, eval_time: 20m, exp_alerts: []}

  - name: QuorateBackupLagging fires if the recorder has stopped recording
    interval: 1m
    input_series:
      - {series: 'quorate_backup_lag_seconds{job="backup-quorate", instance="r"}', values: '0.5x10 60+60x9'}
    alert_rule_test:
      - alertname: QuorateBackupLagging
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: backup-quorate, instance: r}
            exp_annotations:
              summary: The backup of r is more than a minute behind its cluster.
              runbook: docs/server/monitoring.md#quoratebackuplagging
  - name: QuorateBackupLagging does not fire if the recorder catches up after an outage
    interval: 1m
    input_series:
      - {series: 'quorate_backup_lag_seconds{job="backup-quorate", instance="r"}', values: '0.5x16 60 120 180 0.5'}
    alert_rule_test:
      - {alertname: QuorateBackupLagging, eval_time: 20m, exp_alerts: []}

  - name: QuorateBackupSnapshotFailing fires if snapshots keep failing
    interval: 1m
    input_series:
      - {series: 'quorate_backup_snapshot_failing{job="backup-quorate", instance="r"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuorateBackupSnapshotFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: backup-quorate, instance: r}
            exp_annotations:
              summary: r cannot save a snapshot.
              runbook: docs/server/monitoring.md#quoratebackupsnapshotfailing
  - name: QuorateBackupSnapshotFailing does not fire if a snapshot has just failed
    interval: 1m
    input_series:
      - {series: 'quorate_backup_snapshot_failing{job="backup-quorate", instance="r"}', values: '0x17 1x2'}
    alert_rule_test:
      - {alertname: QuorateBackupSnapshotFailing, eval_time: 20m, exp_alerts: []}

  - name: QuorateBackupGap fires soon after a gap
    interval: 1m
    input_series:
      - {series: 'quorate_backup_gap_timestamp_seconds{job="backup-quorate", instance="r"}', values: '0x99 6000x20'}
    alert_rule_test:
      - alertname: QuorateBackupGap
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, job: backup-quorate, instance: r}
            exp_annotations:
              summary: The backup of r has a new gap.
              runbook: docs/server/monitoring.md#quoratebackupgap
  - name: QuorateBackupGap does not fire long after a gap
    interval: 1m
    input_series:
      - {series: 'quorate_backup_gap_timestamp_seconds{job="backup-quorate", instance="r"}', values: '600x120'}
    alert_rule_test:
      - {alertname: QuorateBackupGap, eval_time: 2h, exp_alerts: []}

  - name: QuorateBackupNewHistory fires soon after a restore
    interval: 1m
    input_series:
      - {series: 'quorate_backup_new_history_timestamp_seconds{job="backup-quorate", instance="r"}', values: '0x99 6000x20'}
    alert_rule_test:
      - alertname: QuorateBackupNewHistory
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, job: backup-quorate, instance: r}
            exp_annotations:
              summary: r has noticed that its cluster was restored or replaced.
              runbook: docs/server/monitoring.md#quoratebackupnewhistory
  - name: QuorateBackupNewHistory does not fire long after a restore
    interval: 1m
    input_series:
      - {series: 'quorate_backup_new_history_timestamp_seconds{job="backup-quorate", instance="r"}', values: '600x120'}
    alert_rule_test:
      - {alertname: QuorateBackupNewHistory, eval_time: 2h, exp_alerts: []}
