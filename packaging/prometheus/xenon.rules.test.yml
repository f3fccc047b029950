# After changing the alert rules, run: promtool test rules xenon.rules.test.yml
rule_files:
  - xenon.rules.yml

evaluation_interval: 15s

tests:
  - name: a one-second failover raises only an info alert
    interval: 15s
    input_series:
      - series: 'up{job="xenon", cluster="orders", instance="a:8801"}'
        values: "1+0x40"
      - series: 'xenon_leader_known{cluster="orders", instance="a:8801"}'
        values: "1 0 1+0x40"
      - series: 'xenon_leader_known{cluster="orders", instance="b:8801"}'
        values: "1 0 1+0x40"
      - series: 'xenon_writes_open{cluster="orders", instance="b:8801"}'
        values: "1 0 1+0x40"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="server_unavailable"}'
        values: "0 0 1+0x40"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="handed_over"}'
        values: "0+0x40"
    alert_rule_test:
      - eval_time: 1m
        alertname: XenonNobodyLeads
      - eval_time: 1m
        alertname: XenonWritesClosed
      - eval_time: 5m
        alertname: XenonFlapping
      - eval_time: 2m
        alertname: XenonFailover
        exp_alerts:
          - exp_labels:
              severity: info
              cluster: orders
              cause: server_unavailable
            exp_annotations:
              summary: "Cluster orders failed over to a new primary: server_unavailable"
              description: "See the details: xenon history show"

  - name: one of two clusters has no primary
    interval: 15s
    input_series:
      - series: 'xenon_leader_known{cluster="orders", instance="a:8801"}'
        values: "1 0+0x40"
      - series: 'xenon_leader_known{cluster="stock", instance="d:8801"}'
        values: "1+0x40"
      - series: 'xenon_writes_open{cluster="orders", instance="a:8801"}'
        values: "1 0+0x40"
    alert_rule_test:
      - eval_time: 30s
        alertname: XenonNobodyLeads
      - eval_time: 1m
        alertname: XenonNobodyLeads
        exp_alerts:
          - exp_labels:
              severity: critical
              cluster: orders
            exp_annotations:
              summary: "Writes are down: cluster orders has no primary"
              description: "Run on any member: xenon why"
      - eval_time: 5m
        alertname: XenonWritesClosed
      - eval_time: 5m
        alertname: XenonNodeCutOff

  - name: the primary stays read-only, in a cluster without the cluster label
    interval: 15s
    input_series:
      - series: 'xenon_leader_known{instance="a:8801"}'
        values: "1+0x40"
      - series: 'xenon_writes_open{instance="a:8801"}'
        values: "0+0x40"
    alert_rule_test:
      - eval_time: 1m
        alertname: XenonWritesClosed
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "Writes are down: the primary is still read-only"
              description: "Run on any member: xenon why"

  - name: blocked commits, a pause, and weakened semi-sync
    interval: 15s
    input_series:
      - series: 'xenon_pause_left_seconds{instance="a:8801"}'
        values: "0 3600+0x40"
      - series: 'xenon_pause_left_seconds{instance="b:8801"}'
        values: "0+0x40"
      - series: 'xenon_writes_waiting{instance="a:8801"}'
        values: "0 1+0x40"
      - series: 'xenon_margin_reason{instance="a:8801", reason="semi_sync_loose"}'
        values: "1+0x40"
    alert_rule_test:
      - eval_time: 1m
        alertname: XenonWritesWait
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: a:8801
            exp_annotations:
              summary: "Commits are blocked on a:8801: too few replicas acknowledge them"
              description: "Run on any member: xenon why"
      - eval_time: 0s
        alertname: XenonPaused
      - eval_time: 1m
        alertname: XenonPaused
        exp_alerts:
          - exp_labels:
              severity: info
            exp_annotations:
              summary: "Failovers are paused for another 1h 0m 0s"
              description: "Run after the maintenance: xenon cluster resume"
      - eval_time: 2m
        alertname: XenonWritesUnsafe
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: a:8801
              reason: semi_sync_loose
            exp_annotations:
              summary: "A failover may lose writes: a:8801 commits without waiting for a replica"
              description: "Run on that host: xenon raft enablechecksemisync"

  - name: no failure tolerance for five minutes, which is normal with two voters
    interval: 1m
    input_series:
      - series: 'xenon_margin_losses{instance="a:8801"}'
        values: "1 0+0x20"
      - series: 'xenon_voters{instance="a:8801"}'
        values: "3+0x20"
      - series: 'xenon_margin_losses{instance="x:8801"}'
        values: "0+0x20"
      - series: 'xenon_voters{instance="x:8801"}'
        values: "2+0x20"
      - series: 'xenon_writes_away_estimate_seconds{instance="a:8801"}'
        values: "1.7 90+0x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: XenonNoLossLeft
      - eval_time: 7m
        alertname: XenonNoLossLeft
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
            exp_annotations:
              summary: "One more failure would stop writes: a:8801 has too few healthy voters"
              description: "Run on any member: xenon why"
      - eval_time: 7m
        alertname: XenonFailoverSlow
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
            exp_annotations:
              summary: "Expected write downtime is 1m 30s if a:8801 fails now"
              description: "Check the replication lag: xenon cluster status"

  - name: repeated failovers are counted even if some agents restart
    interval: 1m
    input_series:
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="silence"}'
        values: "0 0 1 1 1 2 2 2 2 3+0x20"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="server_unavailable"}'
        values: "0 0 0 1 1+0x20"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="b:8801", cause="silence"}'
        values: "0 0 1 0+0x20"
    alert_rule_test:
      - eval_time: 2m
        alertname: XenonFlapping
      - eval_time: 12m
        alertname: XenonFlapping
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "The primary of orders changed repeatedly in 30 minutes"
              description: "See the cause of each change: xenon history"

  - name: switchovers because of a fault count together with failovers
    interval: 1m
    input_series:
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="handed_over"}'
        values: "0 0 1 2+0x20"
      - series: 'xenon_automatic_switchovers_total{cluster="orders", instance="a:8801"}'
        values: "0 0 1 2+0x20"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="silence"}'
        values: "0 0 0 0 0 1+0x20"
    alert_rule_test:
      - eval_time: 4m
        alertname: XenonFlapping
      - eval_time: 12m
        alertname: XenonFlapping
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "The primary of orders changed repeatedly in 30 minutes"
              description: "See the cause of each change: xenon history"

  - name: planned switchovers do not count as flapping
    interval: 1m
    input_series:
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="handed_over"}'
        values: "0 0 1 2 3 4+0x20"
      - series: 'xenon_leadership_changes_total{cluster="orders", instance="a:8801", cause="silence"}'
        values: "0 0 0 1+0x20"
    alert_rule_test:
      - eval_time: 12m
        alertname: XenonFlapping

  - name: each kind of unhealthy node has its own alert
    interval: 1m
    input_series:
      - series: 'up{job="xenon", instance="a:8801"}'
        values: "1 0+0x20"
      - series: 'up{job="another", instance="z:9100"}'
        values: "0+0x20"
      - series: 'xenon_leader_known{instance="b:8801"}'
        values: "0+0x20"
      - series: 'xenon_leader_known{instance="c:8801"}'
        values: "1+0x20"
      - series: 'xenon_mysql_health{instance="b:8801", health="dead"}'
        values: "1+0x20"
      - series: 'xenon_mysql_health{instance="b:8801", health="alive"}'
        values: "0+0x20"
      - series: 'xenon_mysql_health{instance="c:8801", health="blocked"}'
        values: "1+0x20"
      - series: 'xenon_role{instance="d:8801", role="INVALID"}'
        values: "1+0x20"
      - series: 'xenon_role{instance="c:8801", role="INVALID"}'
        values: "0+0x20"
      - series: 'xenon_unfit{instance="e:8801", reason="transactions_uncertain"}'
        values: "1+0x20"
      - series: 'xenon_trouble{instance="f:8801", trouble="disk_nearly_full"}'
        values: "1+0x20"
      - series: 'xenon_trouble{instance="g:8801", trouble="older_than_leader"}'
        values: "1+0x20"
      - series: 'xenon_replication_lag_seconds{instance="f:8801"}'
        values: "300+0x20"
    alert_rule_test:
      - eval_time: 3m
        alertname: XenonAgentDown
        exp_alerts:
          - exp_labels:
              severity: warning
              job: xenon
              instance: a:8801
            exp_annotations:
              summary: "The agent a:8801 is unreachable"
              description: "Run on that host: xenon ping. Run on another member: xenon why"
      - eval_time: 3m
        alertname: XenonNodeCutOff
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: b:8801
            exp_annotations:
              summary: "b:8801 is partitioned from the primary"
              description: "Run on any member: xenon why b:8801"
      - eval_time: 3m
        alertname: XenonMysqlDown
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: b:8801
              health: dead
            exp_annotations:
              summary: "MySQL on b:8801 is dead"
              description: "Run on any member: xenon why b:8801"
      - eval_time: 3m
        alertname: XenonNodeInvalid
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: d:8801
              role: INVALID
            exp_annotations:
              summary: "d:8801 cannot replicate from the primary and needs a rebuild"
              description: "Run on any member: xenon why d:8801"
      - eval_time: 16m
        alertname: XenonNodeUncertain
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: e:8801
              reason: transactions_uncertain
            exp_annotations:
              summary: "e:8801 may have lost acknowledged transactions and has not caught up"
              description: "Run on any member: xenon why e:8801"
      - eval_time: 6m
        alertname: XenonTrouble
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: f:8801
              trouble: disk_nearly_full
            exp_annotations:
              summary: "f:8801 has a health warning: disk_nearly_full"
              description: "See the fix: xenon why f:8801"
      - eval_time: 6m
        alertname: XenonReplicaBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: f:8801
            exp_annotations:
              summary: "f:8801 is 5m 0s behind the primary"
              description: "Check threads, lag and errors: xenon cluster mysql -o wide"

  - name: a failed rebuild, and a backup that is three days old (the test clock starts at 0)
    interval: 15s
    input_series:
      - series: 'xenon_job_failed{instance="a:8801", kind="rebuild"}'
        values: "1+0x8"
      - series: 'xenon_job_failed{instance="a:8801", kind="backup"}'
        values: "0+0x8"
      - series: 'xenon_job_success_timestamp_seconds{cluster="orders", instance="a:8801", kind="backup"}'
        values: "-259140+0x8"
      - series: 'xenon_job_success_timestamp_seconds{cluster="stock", instance="b:8801", kind="backup"}'
        values: "-259140+0x8"
      - series: 'xenon_job_success_timestamp_seconds{cluster="stock", instance="c:8801", kind="backup"}'
        values: "-3600+0x8"
    alert_rule_test:
      - eval_time: 1m
        alertname: XenonJobFailed
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
              kind: rebuild
            exp_annotations:
              summary: "The last rebuild on a:8801 failed"
              description: "Run on that host: xenon jobs"
      - eval_time: 1m
        alertname: XenonBackupOld
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "The newest backup of orders is 3d 0h 0m 0s old"
              description: "Run on a host with enough disk space: xenon mysql backup"

  - name: a lagging, damaged archive with an overdue backup and a failed drill, beside a healthy one
    interval: 1m
    input_series:
      - series: 'xenon_archive_lag_seconds{cluster="orders", instance="a:8801"}'
        values: "120+0x8"
      - series: 'xenon_repository_maintenance_success{cluster="orders", instance="a:8801"}'
        values: "0+0x20"
      - series: 'xenon_repository_intact{cluster="orders", instance="a:8801"}'
        values: "0+0x8"
      - series: 'xenon_backup_due_timestamp_seconds{cluster="orders", instance="a:8801"}'
        values: "-86040+0x8"
      - series: 'xenon_drill_due_timestamp_seconds{cluster="orders", instance="a:8801"}'
        values: "-172440+0x8"
      - series: 'xenon_drill_due_timestamp_seconds{cluster="stock", instance="a:8801"}'
        values: "-43200+0x8"
      - series: 'xenon_drill_success{cluster="orders", instance="a:8801"}'
        values: "0+0x8"
      - series: 'xenon_archive_lag_seconds{cluster="stock", instance="a:8801"}'
        values: "3+0x8"
      - series: 'xenon_repository_intact{cluster="stock", instance="a:8801"}'
        values: "1+0x8"
      - series: 'xenon_backup_due_timestamp_seconds{cluster="stock", instance="a:8801"}'
        values: "0+0x8"
      - series: 'xenon_drill_success{cluster="stock", instance="a:8801"}'
        values: "1+0x8"
    alert_rule_test:
      - eval_time: 6m
        alertname: XenonArchiveBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "The binary log archive is 2m 0s behind"
              description: "Run xenon backup list"
      - eval_time: 16m
        alertname: XenonRetentionFailing
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "Retention or merging fails, so the backup repository keeps growing"
              description: "Run xenon cluster status"
      - eval_time: 6m
        alertname: XenonRepositoryDamaged
        exp_alerts:
          - exp_labels:
              severity: critical
              cluster: orders
            exp_annotations:
              summary: "The backup repository has a gap or lacks objects"
              description: "Run xenon backup list"
      - eval_time: 6m
        alertname: XenonBackupOverdue
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "A scheduled backup is 1d 0h 0m 0s overdue"
              description: "Run xenon backup list"
      - eval_time: 6m
        alertname: XenonDrillOverdue
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: orders
            exp_annotations:
              summary: "A scheduled restore drill is 2d 0h 0m 0s overdue"
              description: "Run xenon backup list"
      - eval_time: 6m
        alertname: XenonDrillFailed
        exp_alerts:
          - exp_labels:
              severity: critical
              cluster: orders
            exp_annotations:
              summary: "The last restore drill failed"
              description: "Run xenon backup list"

  - name: an address that is not published
    interval: 15s
    input_series:
      - series: 'xenon_published{instance="a:8801"}'
        values: "0+0x20 1+0x20"
    alert_rule_test:
      - eval_time: 2m
        alertname: XenonNotPublished
      - eval_time: 4m
        alertname: XenonNotPublished
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: a:8801
            exp_annotations:
              summary: "Clients may not find the primary a:8801: its publish command has not succeeded"
              description: "See the error: xenon why a:8801"
      - eval_time: 6m
        alertname: XenonNotPublished

  - name: a failing standby, and a read-only cluster
    interval: 1m
    input_series:
      - series: 'xenon_standby{cluster="dr"}'
        values: "1+0x10"
      - series: 'xenon_cluster_read_only{cluster="dr"}'
        values: "1+0x10"
      - series: 'xenon_upstream_replicating{cluster="dr"}'
        values: "0+0x10"
      - series: 'xenon_upstream_lag_seconds{cluster="dr"}'
        values: "90+0x10"
      - series: 'xenon_standby{cluster="orders"}'
        values: "0+0x10"
      - series: 'xenon_cluster_read_only{cluster="orders"}'
        values: "1+0x10"
    alert_rule_test:
      - eval_time: 1m
        alertname: XenonUpstreamBroken
      - eval_time: 6m
        alertname: XenonUpstreamBroken
        exp_alerts:
          - exp_labels:
              severity: critical
              cluster: dr
            exp_annotations:
              summary: "The standby does not replicate from its upstream"
              description: "See the error: xenon status"
      - eval_time: 6m
        alertname: XenonUpstreamBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              cluster: dr
            exp_annotations:
              summary: "The standby is 1m 30s behind its upstream"
              description: "Check the link and the load: xenon status"
      - eval_time: 6m
        alertname: XenonReadOnly
        exp_alerts:
          - exp_labels:
              severity: info
              cluster: orders
            exp_annotations:
              summary: "An operator has made the cluster read-only"
              description: "To allow writes: xenon cluster read-write"

  - name: alerts use host names and titles where they are known
    interval: 1m
    input_series:
      - series: 'xenon_trouble{instance="a:8801", host="db1", trouble="binlog_space"}'
        values: "1+0x10"
      - series: 'xenon_trouble_info{instance="a:8801", trouble="binlog_space", title="Binary logs will fill the disk"}'
        values: "1+0x10"
      - series: 'xenon_leadership_changes_total{instance="a:8801", cause="quorum_silent"}'
        values: "0 0 1+0x10"
      - series: 'xenon_leadership_cause_info{cause="quorum_silent", title="The primary lost contact with the majority"}'
        values: "1+0x10"
    alert_rule_test:
      - eval_time: 6m
        alertname: XenonTrouble
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
              host: db1
              trouble: binlog_space
            exp_annotations:
              summary: "db1 has a health warning: Binary logs will fill the disk"
              description: "See the fix: xenon why a:8801"
      - eval_time: 6m
        alertname: XenonFailover
        exp_alerts:
          - exp_labels:
              severity: info
              cause: quorum_silent
            exp_annotations:
              summary: "Cluster failed over to a new primary: The primary lost contact with the majority"
              description: "See the details: xenon history show"

  - name: writes have too few copies
    interval: 1m
    input_series:
      - series: 'xenon_redundancy_reduced_timestamp_seconds{instance="a:8801"}'
        values: "1+0x20"
      - series: 'xenon_forced_asynchronous{instance="a:8801"}'
        values: "1+0x20"
      - series: 'xenon_zone_loses_writes{instance="a:8801"}'
        values: "1+0x20"
    alert_rule_test:
      - eval_time: 16m
        alertname: XenonRedundancyReduced
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
            exp_annotations:
              summary: "Writes on a:8801 have had fewer copies since 1970-01-01 00:00:01 +0000 UTC: another failure can stop or lose them"
              description: "Run on any member: xenon why"
      - eval_time: 16m
        alertname: XenonAsynchronous
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
            exp_annotations:
              summary: "A failure of a:8801 can lose writes: replication is asynchronous after a forced failover"
              description: "Add hosts until there are three voters: xenon invite HOST"
      - eval_time: 16m
        alertname: XenonZoneLosesWrites
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: a:8801
            exp_annotations:
              summary: "Acknowledged writes may exist only in the zone of the primary a:8801"
              description: "Run on any member: xenon why"
