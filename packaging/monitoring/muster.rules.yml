# Prometheus rules for Muster. Scrape https://NODE:8443/metrics of every node with job="muster".
# The cluster's own alarms say what to do (muster alarms): most rules only pass them on, the others see what a node cannot tell.
groups:
  - name: muster
    rules:
      - alert: MusterNodeUnreachable
        expr: up{job="muster"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Is musterd running there? muster status on another node shows what the cluster says."
      - alert: MusterAlarmCritical
        expr: max by (alarm) (muster_alarm_active{severity="critical"}) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Alarm {{ $labels.alarm }}"
          description: "muster alarms says why, and what to do."
      - alert: MusterAlarm
        expr: max by (alarm) (muster_alarm_active{severity="warning"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Alarm {{ $labels.alarm }}"
          description: "muster alarms says why, and what to do."
      - alert: MusterNotReady
        expr: muster_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          description: "https://{{ $labels.instance }}/health/ready says what it waits for."
      - alert: MusterNoSpareNode
        expr: min by (log) (muster_log_spare_voters) < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The loss of one more node stops the {{ $labels.log }} log"
          description: "muster ha status names the nodes that are missing."
      - alert: MusterLogFallsBehind
        expr: muster_log_commit_index - muster_log_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind in the {{ $labels.log }} log"
          description: "Its disk or processor may be too slow: muster replication status."
      - alert: MusterSlowDisk
        expr: muster_log_disk_p99_seconds > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes to the {{ $labels.log }} log of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Messages wait for the disks of a majority."
      - alert: MusterDiskStalls
        expr: muster_disk_slow == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Recent log writes on {{ $labels.instance }} took half a second or more"
          description: "Its users fail over if another node's disk is healthy. Check the node's storage."
      - alert: MusterReplicationLag
        expr: muster_replication_lag_seconds >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind in replication"
          description: "It serves no users until it has caught up. Follow progress with muster node wait on that node."
      - alert: MusterHeartbeatsUnanswered
        expr: muster_heartbeat_age_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not answer heartbeats from {{ $labels.instance }}"
          description: "muster status shows whether the node or the link is down."
      - alert: MusterCertificateExpires
        expr: muster_certificate_valid_until_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "muster status names its file."
      - alert: MusterOverload
        expr: sum by (instance) (rate(muster_stanzas_overloaded_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses stanzas for full queues"
          description: "muster diagnose --profile 10s shows where the time goes."
      - alert: MusterPanics
        expr: increase(muster_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A handler of {{ $labels.instance }} failed and was contained"
          description: "Please report it with the file that muster diagnose writes."
