# Prometheus rules for Muster. Scrape https://NODE:8443/metrics of every node with job="muster",
# and send a bearer token from "muster token create prometheus --role reader".
# MusterAlarm and MusterAlarmCritical forward the cluster's own alarms. The other rules evaluate metrics.
groups:
  - name: muster
    rules:
      - alert: MusterNodeUnreachable
        expr: up{job="muster"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "Check systemctl status muster on that node, and muster status on another node. After HTTP 401, replace the token."
      - alert: MusterAlarmCritical
        expr: max by (alarm) (muster_alarm_active{severity="critical"}) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Critical Muster alarm: {{ $labels.alarm }}"
          description: "Run muster check for the cause and the remedy."
      - alert: MusterAlarm
        expr: max by (alarm) (muster_alarm_active{severity="warning"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Muster alarm: {{ $labels.alarm }}"
          description: "Run muster check for the cause and the remedy."
      - alert: MusterNotReady
        expr: muster_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready for clients"
          description: "Run muster status on that node for the reason."
      - alert: MusterNoSpareNode
        expr: min by (log) (muster_log_spare_voters) < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.log }} log loses quorum if one more node fails"
          description: "Run muster ha status to see which nodes are down."
      - alert: MusterLogFallsBehind
        expr: muster_log_commit_index - muster_log_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind in the {{ $labels.log }} log"
          description: "Its disk or CPU may be too slow. Run muster replication status."
      - alert: MusterSlowDisk
        expr: muster_log_disk_p99_seconds > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes to the {{ $labels.log }} log of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Slow disks delay messages, which must be written on a quorum of nodes. Check the node's storage."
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
          description: "It is not ready until it has caught up. Follow progress with muster node wait on that node."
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
          description: "Run muster certs list to identify the certificate, and renew it."
      - alert: MusterOverload
        expr: sum by (instance) (rate(muster_stanzas_overloaded_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is rejecting stanzas because its queues are full"
          description: "The node is overloaded. Record a CPU profile with muster diagnose --profile 10s."
      - alert: MusterPanics
        expr: increase(muster_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} recovered from an internal error (panic)"
          description: "Report this bug, and attach the archive from muster diagnose."
