# Alerts for clusters of xenon. Copy this file to the rules of Prometheus and change what you like.
#
# The agents are scraped as the job "xenon"; where there are several clusters, their targets have the label
# "cluster". Both stand in docs/monitoring.md, and xenon.rules.test.yml beside this file tests the alerts.
groups:
  - name: xenon-writes
    rules:
      - alert: XenonNobodyLeads
        expr: max by (cluster) (xenon_leader_known) == 0 unless min by (cluster) (xenon_observing) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes are down: nobody leads{{ with $labels.cluster }} {{ . }}{{ end }}"
          description: "On any of its hosts: xenon why"

      - alert: XenonWritesClosed
        expr: max by (cluster) (xenon_writes_open) == 0 and max by (cluster) (xenon_leader_known) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes are down: the leader{{ with $labels.cluster }} of {{ . }}{{ end }} has not opened its server"
          description: "On any of its hosts: xenon why"

      - alert: XenonWritesWait
        expr: xenon_writes_waiting == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes wait at {{ $labels.instance }}: too few replicas acknowledge them"
          description: "On any of its hosts: xenon why"

      - alert: XenonWritesUnsafe
        expr: xenon_margin_reason{reason="semi_sync_loose"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A failover may lose writes: {{ $labels.instance }} confirms them before another node has them"
          description: "On that host: xenon raft enablechecksemisync"

  - name: xenon-next-failover
    rules:
      - alert: XenonNoLossLeft
        expr: xenon_margin_losses == 0 and xenon_voters > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The next loss of a node would end writes: {{ $labels.instance }} has too few healthy voters"
          description: "On any of its hosts: xenon why"

      - alert: XenonFailoverSlow
        expr: xenon_writes_away_estimate_seconds > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Writes would be away for {{ humanizeDuration $value }} if {{ $labels.instance }} died now
          description: "What the followers have to catch up with: xenon cluster status"

      - alert: XenonFlapping
        expr: max by (cluster) (sum without (cause) (increase(xenon_leadership_changes_total[30m]))) > 2.5
        labels:
          severity: warning
        annotations:
          summary: "The leader{{ with $labels.cluster }} of {{ . }}{{ end }} changes again and again"
          description: "The cause of each change: xenon history"

      - alert: XenonFailover
        expr: max by (cluster, cause) (increase(xenon_leadership_changes_total{cause!="handed_over"}[15m])) > 0
        labels:
          severity: info
        annotations:
          summary: "Another node leads{{ with $labels.cluster }} {{ . }}{{ end }} after a failover ({{ $labels.cause }})"
          description: "What happened: xenon history show"

      - alert: XenonPaused
        expr: max by (cluster) (xenon_pause_left_seconds) > 0
        labels:
          severity: info
        annotations:
          summary: >-
            Failovers{{ with $labels.cluster }} of {{ . }}{{ end }} are paused for another {{ humanizeDuration $value }}
          description: "When the work is done: xenon cluster resume"

  - name: xenon-nodes
    rules:
      - alert: XenonAgentDown
        expr: up{job="xenon"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The agent {{ $labels.instance }} does not answer"
          description: "On that host: systemctl status xenon; on another one: xenon why"

      - alert: XenonNodeCutOff
        expr: >-
          xenon_leader_known == 0 and on (cluster) max by (cluster) (xenon_leader_known) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not hear the leader that others follow"
          description: "On any of its hosts: xenon why {{ $labels.instance }}"

      - alert: XenonMysqlDown
        expr: xenon_mysql_health{health=~"dead|hung|unknown"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The MySQL of {{ $labels.instance }} is {{ $labels.health }}"
          description: "On any of its hosts: xenon why {{ $labels.instance }}"

      - alert: XenonNodeInvalid
        expr: xenon_role{role="INVALID"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot follow the leader and needs another copy of the data"
          description: "On any of its hosts: xenon why {{ $labels.instance }}"

      - alert: XenonNodeUncertain
        expr: xenon_unfit{reason="transactions_uncertain"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} may have lost what it acknowledged, and is not in step again"
          description: "On any of its hosts: xenon why {{ $labels.instance }}"

      - alert: XenonTrouble
        expr: xenon_trouble{trouble!~"older_than_leader|newer_than_others"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} would spoil the next failover: {{ $labels.trouble }}"
          description: "The cure: xenon why {{ $labels.instance }}"

      - alert: XenonReplicaBehind
        expr: >-
          xenon_replication_lag_seconds > 60
          unless ignoring (reason) xenon_unfit{reason="replica_delayed"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is {{ humanizeDuration $value }} behind the leader"
          description: "Threads, lag and errors: xenon cluster mysql -o wide"

  - name: xenon-jobs
    rules:
      - alert: XenonJobFailed
        expr: xenon_job_failed == 1
        labels:
          severity: warning
        annotations:
          summary: "The last {{ $labels.kind }} on {{ $labels.instance }} failed"
          description: "On that host: xenon jobs"

      # Only where this cluster was ever backed up by xenon.
      - alert: XenonBackupOld
        expr: time() - max by (cluster) (xenon_job_success_timestamp_seconds{kind="backup"}) > 2 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The newest backup{{ with $labels.cluster }} of {{ . }}{{ end }} is {{ humanizeDuration $value }} old"
          description: "On a host with room for one: xenon mysql backup"
