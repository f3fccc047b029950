# Prometheus alert rules for xenon. Copy this file into your rules directory and adjust it as needed.
#
# The rules expect the scrape job "xenon" and, if there are several clusters, the target label
# "cluster". With the target label "host", they call a member by that name instead of its address.
# See docs/monitoring.md. xenon.rules.test.yml has tests for these rules.
groups:
  - name: xenon-writes
    rules:
      - alert: XenonNobodyLeads
        expr: max by (cluster) (xenon_leader_known) == 0 unless min by (cluster) (xenon_observing) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes are down: cluster{{ with $labels.cluster }} {{ . }}{{ end }} has no primary"
          description: "Run on any member: xenon why"

      - alert: XenonWritesClosed
        expr: >-
          max by (cluster) (xenon_writes_open) == 0 and max by (cluster) (xenon_leader_known) == 1
          unless min by (cluster) (xenon_cluster_read_only) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes are down: the primary{{ with $labels.cluster }} of {{ . }}{{ end }} is still read-only"
          description: "Run on any member: xenon why"

      - alert: XenonWritesWait
        expr: xenon_writes_waiting == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Commits are blocked on {{ or $labels.host $labels.instance }}: too few replicas acknowledge them"
          description: "Run on any member: xenon why"

      - alert: XenonNotPublished
        expr: xenon_published == 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "Clients may not find the primary {{ or $labels.host $labels.instance }}: its publish command has not succeeded"
          description: "See the error: xenon why {{ $labels.instance }}"

      - alert: XenonWritesUnsafe
        expr: xenon_margin_reason{reason="semi_sync_loose"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A failover may lose writes: {{ or $labels.host $labels.instance }} commits without waiting for a replica"
          description: "Run on that host: xenon raft enablechecksemisync"

  - name: xenon-next-failover
    rules:
      - alert: XenonNoLossLeft
        expr: xenon_margin_losses == 0 and xenon_voters > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One more failure would stop writes: {{ or $labels.host $labels.instance }} has too few healthy voters"
          description: "Run on any member: xenon why"

      - alert: XenonRedundancyReduced
        expr: xenon_redundancy_reduced_timestamp_seconds > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Writes on {{ or $labels.host $labels.instance }} have had fewer copies since {{ humanizeTimestamp $value }}: another failure can stop or lose them"
          description: "Run on any member: xenon why"

      - alert: XenonAsynchronous
        expr: xenon_forced_asynchronous == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A failure of {{ or $labels.host $labels.instance }} can lose writes: replication is asynchronous after a forced failover"
          description: "Add hosts until there are three voters: xenon invite HOST"

      - alert: XenonZoneLosesWrites
        expr: xenon_zone_loses_writes == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Acknowledged writes may exist only in the zone of the primary {{ or $labels.host $labels.instance }}"
          description: "Run on any member: xenon why"

      - alert: XenonFailoverSlow
        expr: xenon_writes_away_estimate_seconds > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Expected write downtime is {{ humanizeDuration $value }} if {{ or $labels.host $labels.instance }} fails now
          description: "Check the replication lag: xenon cluster status"

      - alert: XenonFlapping
        expr: >-
          max by (cluster) (sum without (cause) (
            increase(xenon_leadership_changes_total{cause!="handed_over"}[30m])
            or increase(xenon_automatic_switchovers_total[30m])
          )) > 2.5
        labels:
          severity: warning
        annotations:
          summary: "The primary{{ with $labels.cluster }} of {{ . }}{{ end }} changed repeatedly in 30 minutes"
          description: "See the cause of each change: xenon history"

      - alert: XenonFailover
        expr: max by (cluster, cause) (increase(xenon_leadership_changes_total{cause!="handed_over"}[15m])) > 0
        labels:
          severity: info
        annotations:
          summary: >-
            Cluster{{ with $labels.cluster }} {{ . }}{{ end }} failed over to a new primary:
            {{ with printf "xenon_leadership_cause_info{cause=%q}" $labels.cause | query -}}
            {{ first . | label "title" }}{{ else }}{{ $labels.cause }}{{ end }}
          description: "See the details: xenon history show"

      - alert: XenonPaused
        expr: max by (cluster) (xenon_pause_left_seconds) > 0
        labels:
          severity: info
        annotations:
          summary: >-
            Failovers{{ with $labels.cluster }} of {{ . }}{{ end }} are paused for another {{ humanizeDuration $value }}
          description: "Run after the maintenance: xenon cluster resume"

  - name: xenon-nodes
    rules:
      - alert: XenonAgentDown
        expr: up{job="xenon"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The agent {{ or $labels.host $labels.instance }} is unreachable"
          description: "Run on that host: xenon ping. Run on another member: xenon why"

      - alert: XenonNodeCutOff
        expr: >-
          xenon_leader_known == 0 and on (cluster) max by (cluster) (xenon_leader_known) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.host $labels.instance }} is partitioned from the primary"
          description: "Run on any member: xenon why {{ $labels.instance }}"

      - alert: XenonMysqlDown
        expr: xenon_mysql_health{health=~"dead|hung|unknown"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "MySQL on {{ or $labels.host $labels.instance }} is {{ $labels.health }}"
          description: "Run on any member: xenon why {{ $labels.instance }}"

      - alert: XenonNodeInvalid
        expr: xenon_role{role="INVALID"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.host $labels.instance }} cannot replicate from the primary and needs a rebuild"
          description: "Run on any member: xenon why {{ $labels.instance }}"

      - alert: XenonNodeUncertain
        expr: xenon_unfit{reason="transactions_uncertain"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.host $labels.instance }} may have lost acknowledged transactions and has not caught up"
          description: "Run on any member: xenon why {{ $labels.instance }}"

      - alert: XenonTrouble
        expr: xenon_trouble{trouble!~"older_than_leader|newer_than_others|publish_failed|upstream_failed"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ or $labels.host $labels.instance }} has a health warning:
            {{ with printf "xenon_trouble_info{trouble=%q}" $labels.trouble | query -}}
            {{ first . | label "title" }}{{ else }}{{ $labels.trouble }}{{ end }}
          description: "See the fix: xenon why {{ $labels.instance }}"

      - alert: XenonReplicaBehind
        expr: >-
          xenon_replication_lag_seconds > 60
          unless ignoring (reason) xenon_unfit{reason="replica_delayed"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.host $labels.instance }} is {{ humanizeDuration $value }} behind the primary"
          description: "Check threads, lag and errors: xenon cluster mysql -o wide"

  - name: xenon-read-only
    rules:
      - alert: XenonUpstreamBroken
        expr: max by (cluster) (xenon_upstream_replicating) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The standby does not replicate from its upstream"
          description: "See the error: xenon status"

      - alert: XenonUpstreamBehind
        expr: max by (cluster) (xenon_upstream_lag_seconds) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The standby is {{ humanizeDuration $value }} behind its upstream"
          description: "Check the link and the load: xenon status"

      - alert: XenonReadOnly
        expr: max by (cluster) (xenon_cluster_read_only unless xenon_standby == 1) == 1
        for: 1m
        labels:
          severity: info
        annotations:
          summary: "An operator has made the cluster read-only"
          description: "To allow writes: xenon cluster read-write"

  - name: xenon-jobs
    rules:
      - alert: XenonJobFailed
        # Scheduled jobs are retried on other members, and have their own alerts.
        expr: xenon_job_failed{kind!~"repository-backup|restore-drill"} == 1
        labels:
          severity: warning
        annotations:
          summary: "The last {{ $labels.kind }} on {{ or $labels.host $labels.instance }} failed"
          description: "Run on that host: xenon jobs"

      # Fires only if xenon has backed up this cluster before.
      - alert: XenonBackupOld
        expr: time() - max by (cluster) (xenon_job_success_timestamp_seconds{kind="backup"}) > 2 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The newest backup{{ with $labels.cluster }} of {{ . }}{{ end }} is {{ humanizeDuration $value }} old"
          description: "Run on a host with enough disk space: xenon mysql backup"

  # Every member exports the leader's last report, so these rules take one value per cluster.
  - name: xenon-recovery
    rules:
      - alert: XenonArchiveBehind
        expr: min by (cluster) (xenon_archive_lag_seconds) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The binary log archive is {{ humanizeDuration $value }} behind"
          description: "Run xenon backup list"

      - alert: XenonRepositoryDamaged
        expr: max by (cluster) (xenon_repository_intact) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The backup repository has a gap or lacks objects"
          description: "Run xenon backup list"

      - alert: XenonRetentionFailing
        expr: max by (cluster) (xenon_repository_maintenance_success) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Retention or merging fails, so the backup repository keeps growing"
          description: "Run xenon cluster status"

      - alert: XenonBackupOverdue
        expr: time() - max by (cluster) (xenon_backup_due_timestamp_seconds) > 6 * 3600
        labels:
          severity: warning
        annotations:
          summary: "A scheduled backup is {{ humanizeDuration $value }} overdue"
          description: "Run xenon backup list"

      - alert: XenonDrillOverdue
        expr: time() - max by (cluster) (xenon_drill_due_timestamp_seconds) > 24 * 3600
        labels:
          severity: warning
        annotations:
          summary: "A scheduled restore drill is {{ humanizeDuration $value }} overdue"
          description: "Run xenon backup list"

      - alert: XenonDrillFailed
        expr: max by (cluster) (xenon_drill_success) == 0
        labels:
          severity: critical
        annotations:
          summary: "The last restore drill failed"
          description: "Run xenon backup list"
