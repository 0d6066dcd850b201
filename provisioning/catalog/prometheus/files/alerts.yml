groups:
  - name: flock
    rules:
      - alert: PiAway
        expr: up{job="covey"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} is not responding"
          next: "Check its power and WiFi. Run agentctl members on another Pi to see since when."
      - alert: MetricsNotCollected
        expr: up{job!="covey"} == 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} serves no valid Prometheus metrics, or responds too slowly"
          next: "Open Status, Targets in Prometheus to see the error."
      - alert: AddressHeldByNobody
        expr: max by (vip) (covey_vip_held) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node holds the virtual IP {{ $labels.vip }}"
          next: "Run agentctl vip to see why."
      - alert: AddressMovesOften
        expr: sum by (vip) (changes(covey_vip_held[1h])) > 8
        labels: {severity: warning}
        annotations:
          summary: "The virtual IP {{ $labels.vip }} moved more than four times within an hour"
          next: "Run agentctl net to check the connections between the Pis."
      - alert: WorkloadNotReady
        expr: max by (workload, namespace, kind) (covey_workload_replicas) > max by (workload, namespace, kind) (covey_workload_replicas_ready)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.workload }} has fewer ready replicas than the repository asks for"
          next: "Run agentctl apps {{ $labels.workload }} to see why."
      - alert: WorkloadCrashes
        expr: sum by (instance) (increase(covey_instance_restarts_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} kept crashing in the last 15 minutes"
          next: "Run agentctl logs -p {{ $labels.instance }} to see why."
      - alert: PortWithoutAnswer
        expr: |
          max by (service) (covey_door_endpoints) == 0
          or sum by (service) (increase(covey_door_errors_total[5m])) > 5
             and sum by (service) (increase(covey_door_errors_total[5m]))
                 >= 0.5 * sum by (service) (increase(covey_door_requests_total[5m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "No backend responds on virtual IP port {{ $labels.service }}"
          next: "Run agentctl routes to find its workload, and agentctl apps to see why it is not ready."
      - alert: CommitNotApplied
        expr: max by (node) (covey_commit_refused) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has not applied the newest commit"
          next: "Run agentctl history to see the result of each commit."
      - alert: RemoteSilent
        expr: max by (node) (covey_trouble{subject="remote"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot reach any of its Git remotes"
          next: "Workloads keep running. Run agentctl status to see the error."
      - alert: PiHasTrouble
        expr: max by (node, subject) (covey_trouble{subject!~"remote|power|card"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Something is wrong with {{ $labels.node }}: {{ $labels.subject }}"
          next: "Run agentctl status to see the details."
      - alert: CommitNotEverywhere
        expr: min(covey_agreed) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The Pis do not run the same commit"
          next: "Run agentctl status to see which commit each node runs."
      - alert: CronOverdue # only the agents know the schedule
        expr: max by (workload) (label_replace(covey_alert_firing{name="CronOverdue"}, "workload", "$1", "subject", "(.*)")) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.workload }} has not succeeded on schedule"
          next: "Run agentctl cron {{ $labels.workload }} to see its last runs."
      - alert: AgentAlert # each of the agents' own alerts that has no rule in this file
        expr: max by (name, subject) (covey_alert_firing{name!~"PiAway|AddressHeldByNobody|CommitNot.*|WorkloadNotReady|WorkloadCrashes|CronOverdue|RemoteSilent|PiHasTrouble|DiskFull|CardWearsOut|Undervoltage"}) == 1
        labels: {severity: warning}
        annotations:
          summary: "The agents report {{ $labels.name }} {{ $labels.subject }}"
          next: "Run agentctl alerts to see the details and what to do."
      - alert: AgentsTell # for alertmanager.sh: what they tell by themselves is not told twice
        expr: max(covey_workload_replicas_ready{workload="alert-sender"}) > 0
        labels: {severity: none}
        annotations:
          summary: "alert-sender sends the agents' alerts"
  - name: machines
    rules:
      - alert: DiskFull
        expr: covey_node_disk_free_bytes / covey_node_disk_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has less than a tenth of its disk left"
          next: "Run du -xh /var/lib/covey | sort -h | tail on that Pi to see what uses the space."
      - alert: CardWearsOut
        # I/O errors; writes that take a second on average; 20 GB a day; an eMMC's own estimate
        expr: >-
          max by (node) (
            covey_trouble{subject="card"} == 1
            or (increase(covey_node_card_write_seconds_total[1h])
                / (increase(covey_node_card_writes_total[1h]) > 100) > 1)
            or increase(covey_node_card_written_bytes_total[1d]) > 20e9
            or covey_node_card_life_used_ratio > 0.8)
        labels: {severity: warning}
        annotations:
          summary: "The SD card of {{ $labels.node }} has I/O errors, is very slow, or gets over 20 GB a day"
          next: "See dmesg, and copy a failing card to a new one. Move a program that writes much to a USB disk."
      - alert: TooHot
        expr: covey_node_temperature_celsius > 80
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is at {{ $value }} °C, where its CPU is throttled"
          next: "Improve its airflow, or add a fan."
      - alert: Undervoltage
        expr: max by (node) (covey_trouble{subject="power"} == 1 or max_over_time(covey_node_undervoltage[10m]) == 1)
        labels: {severity: warning}
        annotations:
          summary: "The power supply of {{ $labels.node }} is too weak"
          next: "Use the official power supply and a short cable: a Pi that browns out loses data."
  - name: business
    rules:
      - alert: PaymentsFail
        expr: |
          sum(rate(payments_processed_total{status="success"}[15m])) / sum(rate(payments_processed_total[15m])) < 0.8
          and sum(increase(payments_processed_total[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the payments succeed"
          next: "Run agentctl logs payment-service to see why they fail."
      - alert: QueueBacklog
        expr: sum by (queue) (rabbitmq_queue_messages) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages wait in {{ $labels.queue }}"
          next: "Run agentctl apps to check that its consumer is running."
      - alert: LowStock
        expr: max(smartbiz_articles_low_stock) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} articles are at or below their minimum stock"
          next: "The shop's page lists them."
