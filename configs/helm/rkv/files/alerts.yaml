# Copied from configs/monitoring/alerts.yaml by `npm run gen docs`. Do not edit.
# Prometheus alert rules. Each has an entry in docs/guide/runbook.md.
groups:
  - name: rkv
    rules:
      - alert: RkvQuorumLost
        expr: max by (job, shard) (rkv_shard_live_voters / rkv_shard_voters) <= 0.5
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.shard }} has lost its quorum"
          runbook: docs/guide/runbook.md#rkvquorumlost

      - alert: RkvNoLeader
        expr: |
          max by (job, shard) (rkv_raft_has_leader) == 0
          and on (job, shard) rkv_shard_live_voters / rkv_shard_voters > 0.5
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.shard }} cannot elect a leader"
          runbook: docs/guide/runbook.md#rkvnoleader

      - alert: RkvClusterDown
        expr: max by (job) (up{job=~"rkv.*"}) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} responds"
          runbook: docs/guide/runbook.md#rkvclusterdown

      - alert: RkvNodeDown
        expr: up{job=~"rkv.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          runbook: docs/guide/runbook.md#rkvnodedown

      - alert: RkvPeerUnreachable
        expr: rkv_peer_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}"
          runbook: docs/guide/runbook.md#rkvpeerunreachable

      - alert: RkvFrequentLeaderChanges
        expr: max by (job, shard) (increase(rkv_raft_leader_changes_total[15m])) > 6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Shard {{ $labels.shard }} keeps changing leaders"
          runbook: docs/guide/runbook.md#rkvfrequentleaderchanges

      - alert: RkvFollowerLagging
        expr: rkv_raft_follower_lag_entries > 5000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }} is behind on shard {{ $labels.shard }}"
          runbook: docs/guide/runbook.md#rkvfollowerlagging

      - alert: RkvReplicaQuarantined
        expr: rkv_shard_quarantined == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is corrupt"
          runbook: docs/guide/runbook.md#rkvreplicaquarantined

      - alert: RkvIndexRepaired
        expr: increase(rkv_index_repairs_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damage in an index"
          runbook: docs/guide/runbook.md#rkvindexrepaired

      - alert: RkvReplicaHalted
        expr: rkv_shard_halted_index > 0
        labels: { severity: critical }
        annotations:
          summary: 'Shard {{ $labels.shard }} on {{ $labels.instance }} cannot apply log entry {{ $value | printf "%.0f" }}: restart with a fixed rkv, or use rkv recover'
          runbook: docs/guide/runbook.md#rkvreplicahalted

      - alert: RkvSnapshotsFailing
        expr: increase(rkv_snapshots_total{outcome="send_failed"}[10m]) > 3
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot send snapshots"
          runbook: docs/guide/runbook.md#rkvsnapshotsfailing

      - alert: RkvDiskFilling
        expr: predict_linear(rkv_disk_available_bytes[1h], 4 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 4 hours"
          runbook: docs/guide/runbook.md#rkvdiskfilling

      - alert: RkvDiskFull
        expr: rkv_disk_available_bytes == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          runbook: docs/guide/runbook.md#rkvdiskfull

      - alert: RkvDiskStalled
        expr: rkv_wal_pending_fsync_seconds > 5
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has stalled"
          runbook: docs/guide/runbook.md#rkvdiskstalled

      - alert: RkvSlowFsync
        expr: histogram_quantile(0.99, rate(rkv_wal_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Fsync on {{ $labels.instance }} is slow"
          runbook: docs/guide/runbook.md#rkvslowfsync

      - alert: RkvSlowStoreReads
        # The rate of the sum is the mean number of reads in progress.
        expr: |
          rate(rkv_store_read_duration_seconds_sum{mode="pool"}[5m]) > 16
          or rate(rkv_store_read_duration_seconds_sum{mode="sync"}[5m]) > 0.6
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Requests on {{ $labels.instance }} queue for reads of the store"
          runbook: docs/guide/runbook.md#rkvslowstorereads

      - alert: RkvWriteStalls
        expr: rate(rkv_store_write_stall_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The store of {{ $labels.instance }} cannot keep up with writes"
          runbook: docs/guide/runbook.md#rkvwritestalls

      - alert: RkvNodeSlow
        expr: rkv_node_slow == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is much slower than its peers"
          runbook: docs/guide/runbook.md#rkvnodeslow

      - alert: RkvHighErrorRate
        expr: |
          sum by (job, api) (rate(rkv_request_errors_total{code=~"NO_LEADER|NOT_READY|OVERLOADED|FULL|TIMEOUT|OUTCOME_UNKNOWN|INTERNAL"}[5m]))
          / sum by (job, api) (rate(rkv_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of {{ $labels.api }} requests fail"
          runbook: docs/guide/runbook.md#rkvhigherrorrate

      - alert: RkvSheddingLoad
        expr: rate(rkv_shed_requests_total[1m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses requests because of overload"
          runbook: docs/guide/runbook.md#rkvsheddingload

      - alert: RkvEventLoopBlocked
        expr: histogram_quantile(0.99, rate(rkv_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} is blocked"
          runbook: docs/guide/runbook.md#rkveventloopblocked

      - alert: RkvCertificateExpiring
        expr: rkv_tls_certificate_expiry_time_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires within two weeks"
          runbook: docs/guide/runbook.md#rkvcertificateexpiring

      - alert: RkvTlsReloadFailed
        expr: rkv_tls_reload_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot load its TLS files"
          runbook: docs/guide/runbook.md#rkvtlsreloadfailed

      - alert: RkvClockSkew
        expr: abs(rkv_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off"
          runbook: docs/guide/runbook.md#rkvclockskew

      # Before the first point there is no age, so the findings decide.
      - alert: RkvArchiveBehind
        expr: |
          abs(time() - max by (job) (rkv_archive_last_point_timestamp_seconds > 0))
            > max by (job) (rkv_archive_max_point_age_seconds)
          or (
            max by (job) (rkv_archive_last_point_timestamp_seconds) == 0
            and max by (job) (rkv_findings{kind=~"archiver-stopped|archive-behind"}) > 0
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.job }} has no recent restorable point"
          runbook: docs/guide/runbook.md#rkvarchivebehind

      - alert: RkvArchiveDamaged
        expr: max by (job) (rkv_archive_damaged or rkv_findings{kind="archive-forked"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.job }} is damaged or forked"
          runbook: docs/guide/runbook.md#rkvarchivedamaged

      # Without abs, a backup from a time when the clocks were ahead would silence the alert.
      - alert: RkvBackupTooOld
        expr: |
          abs(time() - max by (job) (rkv_backup_last_completed_timestamp_seconds > 0)) > 26 * 3600
          unless abs(time() - max by (job) (rkv_archive_last_point_timestamp_seconds > 0)) <= 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The last backup of {{ $labels.job }} is over 26 hours old"
          runbook: docs/guide/runbook.md#rkvbackuptooold

      - alert: RkvNeverBackedUp
        expr: |
          max by (job) (rkv_backup_last_completed_timestamp_seconds) == 0
          unless max by (job) (rkv_archive_last_point_timestamp_seconds) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has never been backed up"
          runbook: docs/guide/runbook.md#rkvneverbackedup

      # Only leaders count, because a lagging replica of a split shard still has its child's keys. The
      # median ignores the spikes of resharding. A shard without a leader would look like a deletion.
      - alert: RkvKeyCountDropped
        expr: |
          sum by (job) (max by (job, shard) (rkv_shard_keys and ignoring (role) rkv_raft_role{role="leader"}))
          < 0.75 * (quantile_over_time(0.5, sum by (job) (max by (job, shard) (rkv_shard_keys))[1h:1m]) >= 1000)
          unless on (job) (rkv_shard_keys unless on (job, shard) rkv_raft_role{role="leader"})
        for: 2m
        # The median follows the loss after half an hour, although the keys are still gone.
        keep_firing_for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has lost over a quarter of its keys"
          runbook: docs/guide/runbook.md#rkvkeycountdropped

      - alert: RkvRestoreUnfinished
        expr: max by (job, kind) (rkv_restore_unfinished) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} restore of {{ $labels.job }} is unfinished"
          runbook: docs/guide/runbook.md#rkvrestoreunfinished

      - alert: RkvImportStalled
        expr: max by (job, kind) (rkv_findings{kind=~"importer-stopped|import-behind"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} is not keeping up with Redis: {{ $labels.kind }}"
          runbook: docs/guide/runbook.md#rkvimportstalled
