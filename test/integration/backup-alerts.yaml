# Input of `promtool test rules`. Time starts at the Unix epoch.
rule_files: [../../configs/monitoring/alerts.yaml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - series: rkv_backup_last_completed_timestamp_seconds{job="never"}
        values: 0+0x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="stopped"}
        values: 1+0x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="daily", instance="current"}
        values: 1+0x287 86400+0x52
      - series: rkv_backup_last_completed_timestamp_seconds{job="daily", instance="partitioned"}
        values: 1+0x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="daily", instance="joining"}
        values: 0+0x340
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="RkvNeverBackedUp", job="never"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="RkvNeverBackedUp", job="never"}', value: 1 }
          - { labels: '{alertname="RkvBackupTooOld", job="stopped"}', value: 1 }
  - interval: 5m
    input_series:
      - series: rkv_shard_keys{job="flushed", instance="a", shard="1"}
        values: 5000+0x12 3+0x27
      - series: rkv_raft_role{job="flushed", instance="a", shard="1", role="leader"}
        values: 1+0x40
      - series: rkv_shard_keys{job="flushed", instance="partitioned", shard="1"}
        values: 5000+0x40
      - series: rkv_shard_keys{job="small", instance="a", shard="1"}
        values: 50+0x12 0+0x27
      - series: rkv_raft_role{job="small", instance="a", shard="1", role="leader"}
        values: 1+0x40
      - series: rkv_shard_keys{job="split", instance="a", shard="1"}
        values: 5000+0x12 2500+0x27
      - series: rkv_raft_role{job="split", instance="a", shard="1", role="leader"}
        values: 1+0x40
      - series: rkv_shard_keys{job="split", instance="a", shard="2"}
        values: _x12 2500+0x28
      - series: rkv_raft_role{job="split", instance="a", shard="2", role="leader"}
        values: _x12 1+0x28
      - series: rkv_shard_keys{job="leaderless", instance="a", shard="1"}
        values: 5000+0x40
      - series: rkv_raft_role{job="leaderless", instance="a", shard="1", role="leader"}
        values: 1+0x40
      - series: rkv_shard_keys{job="leaderless", instance="a", shard="2"}
        values: 5000+0x40
      - series: rkv_raft_role{job="leaderless", instance="a", shard="2", role="leader"}
        values: 1+0x12 stale
      - series: rkv_restore_unfinished{job="interrupted", kind="online"}
        values: 1+0x40
      - series: rkv_findings{job="abandoned", kind="importer-stopped"}
        values: 1+0x40
      - series: rkv_findings{job="following", kind="importing"}
        values: 1+0x40
      - series: rkv_restore_unfinished{job="finished", kind="full"}
        values: 1 1 0+0x38
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - { labels: '{alertname="RkvKeyCountDropped", job="flushed"}', value: 1 }
          - { labels: '{alertname="RkvRestoreUnfinished", job="interrupted"}', value: 1 }
          - { labels: '{alertname="RkvImportStalled", job="abandoned"}', value: 1 }
  - interval: 5m
    input_series:
      - series: rkv_archive_last_point_timestamp_seconds{job="fresh", instance="current"}
        values: 1+300x340
      - series: rkv_archive_last_point_timestamp_seconds{job="fresh", instance="partitioned"}
        values: 1+0x340
      - series: rkv_findings{job="fresh", instance="partitioned", kind="archiver-stopped"}
        values: 1+0x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="fresh"}
        values: 1+0x340
      - series: rkv_archive_last_point_timestamp_seconds{job="unrecorded"}
        values: 1+300x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="unrecorded"}
        values: 0+0x340
      - series: rkv_archive_last_point_timestamp_seconds{job="stalled"}
        values: 1+0x340
      - series: rkv_backup_last_completed_timestamp_seconds{job="stalled"}
        values: 1+0x340
      - series: rkv_archive_max_point_age_seconds{job="fresh"}
        values: 300+0x340
      - series: rkv_archive_max_point_age_seconds{job="stalled"}
        values: 300+0x340
      - series: rkv_archive_max_point_age_seconds{job="daily"}
        values: 86690+0x340
      - series: rkv_archive_last_point_timestamp_seconds{job="daily"}
        values: 1+0x340
      - series: rkv_archive_last_point_timestamp_seconds{job="unfollowed"}
        values: 1 0+0x339
      - series: rkv_findings{job="unfollowed", kind="archiver-stopped"}
        values: 1 0+0x339
      - series: rkv_archive_last_point_timestamp_seconds{job="crashed-early"}
        values: 0+0x340
      - series: rkv_findings{job="crashed-early", kind="archiver-stopped"}
        values: 1+0x340
      - series: rkv_archive_damaged{job="damaged"}
        values: 1+0x5 0+0x334
      - series: rkv_archive_damaged{job="forked"}
        values: 0+0x340
      - series: rkv_findings{job="forked", kind="archive-forked"}
        values: 1+0x5 0+0x334
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="RkvArchiveDamaged", job="damaged"}', value: 1 }
          - { labels: '{alertname="RkvArchiveDamaged", job="forked"}', value: 1 }
          - { labels: '{alertname="RkvArchiveBehind", job="stalled"}', value: 1 }
          - { labels: '{alertname="RkvArchiveBehind", job="crashed-early"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="RkvArchiveBehind", job="stalled"}', value: 1 }
          - { labels: '{alertname="RkvArchiveBehind", job="crashed-early"}', value: 1 }
          - { labels: '{alertname="RkvArchiveBehind", job="daily"}', value: 1 }
          - { labels: '{alertname="RkvBackupTooOld", job="stalled"}', value: 1 }
