# promtool test rules: what fires, and that nothing does while all is well.
rule_files: [../../provisioning/catalog/prometheus/files/alerts.yml]
evaluation_interval: 30s
tests:
  - name: all is well
    interval: 30s
    input_series:
      - {series: 'up{job="covey", node="pi1"}', values: "1x80"}
      - {series: 'up{job="covey", node="pi2"}', values: "1x80"}
      - {series: 'covey_vip_held{vip="front", node="pi1"}', values: "1x40 0x40"}
      - {series: 'covey_vip_held{vip="front", node="pi2"}', values: "0x40 1x40"}
      - {series: 'covey_workload_replicas{workload="api"}', values: "2x80"}
      - {series: 'covey_workload_replicas_ready{workload="api"}', values: "2x80"}
      - {series: 'covey_agreed{node="pi1"}', values: "1x80"}
      - {series: 'covey_commit_refused{node="pi1"}', values: "0x80"}
      - {series: 'covey_door_endpoints{service="api.http", node="pi1"}', values: "2x20 0x2 2x58"}
      - {series: 'covey_door_requests_total{service="api.http", node="pi1"}', values: "0+100x80"}
      - {series: 'covey_door_errors_total{service="api.http", node="pi1"}', values: "0+5x80"}
      - {series: 'covey_node_disk_bytes{node="pi1"}', values: "1000x80"}
      - {series: 'covey_node_disk_free_bytes{node="pi1"}', values: "500x80"}
      - {series: 'covey_instance_restarts_total{instance="api.0"}', values: "3x80"}
      - {series: 'payments_processed_total{status="success"}', values: "0+9x80"}
      - {series: 'payments_processed_total{status="failed"}', values: "0+1x80"}
      - {series: 'smartbiz_articles_low_stock', values: "0x80"}
      - {series: 'up{job="api", instance="api.0"}', values: "1x80"}
      - {series: 'covey_cron_succeeded_timestamp_seconds{workload="weekly-backup"}', values: "-500000x80"}
      - {series: 'covey_node_card_life_used_ratio{node="pi1"}', values: "0.1x80"}
      - {series: 'covey_node_card_written_bytes_total{node="pi1"}', values: "0+1000000x80"}
      - {series: 'covey_node_card_writes_total{node="pi1"}', values: "0+10x80"}
      - {series: 'covey_node_card_write_seconds_total{node="pi1"}', values: "0+1x80"}
      - {series: 'covey_node_temperature_celsius{node="pi1"}', values: "60x80"}
      - {series: 'covey_node_undervoltage{node="pi1"}', values: "0x80"}
      - {series: 'rabbitmq_queue_messages{queue="orders"}', values: "10x80"}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 40m, exp_samples: []}

  - name: a power cut
    interval: 30s
    input_series:
      - {series: 'up{job="covey", node="pi1"}', values: "1x10 0x20"}
      - {series: 'up{job="covey", node="pi2"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 5m30s
        alertname: PiAway
        exp_alerts: []
      - eval_time: 8m
        alertname: PiAway
        exp_alerts:
          - exp_labels: {severity: critical, job: covey, node: pi1}
            exp_annotations:
              summary: pi1 is not responding
              next: Check its power and WiFi. Run agentctl members on another Pi to see since when.

  - name: an address without a holder
    interval: 30s
    input_series:
      - {series: 'covey_vip_held{vip="front", node="pi1"}', values: "1x10 0x20"}
      - {series: 'covey_vip_held{vip="front", node="pi2"}', values: "0x30"}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="AddressHeldByNobody", alertstate="firing", severity="critical", vip="front"}', value: 1}

  - name: a remote that is silent, and a commit that was given up
    interval: 30s
    input_series:
      - {series: 'covey_trouble{subject="remote", node="pi1"}', values: "_x10 1x20"}
      - {series: 'covey_commit_refused{node="pi2"}', values: "0x20 1x10"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="RemoteSilent", alertstate="firing", severity="warning", node="pi1"}', value: 1}
          - {labels: 'ALERTS{alertname="CommitNotApplied", alertstate="firing", severity="warning", node="pi2"}', value: 1}

  - name: a port without a replica, and one whose replicas do not answer
    interval: 30s
    input_series:
      - {series: 'covey_door_endpoints{service="api.http", node="pi1"}', values: "2x10 0x20"}
      - {series: 'covey_door_endpoints{service="shop.http", node="pi1"}', values: "1x30"}
      - {series: 'covey_door_requests_total{service="shop.http", node="pi1"}', values: "0+10x30"}
      - {series: 'covey_door_errors_total{service="shop.http", node="pi1"}', values: "0x10 0+10x20"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="PortWithoutAnswer", alertstate="firing", severity="warning", service="api.http"}', value: 1}
          - {labels: 'ALERTS{alertname="PortWithoutAnswer", alertstate="firing", severity="warning", service="shop.http"}', value: 1}

  - name: payments fail, and few of few say nothing
    interval: 30s
    input_series:
      - {series: 'payments_processed_total{status="success"}', values: "0+5x80"}
      - {series: 'payments_processed_total{status="failed"}', values: "0+5x80"}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 35m
        exp_samples:
          - {labels: 'ALERTS{alertname="PaymentsFail", alertstate="firing", severity="warning"}', value: 1}

  - name: everything else that can be wrong; what moved four times only is not
    interval: 30s
    input_series:
      - {series: 'up{job="api", instance="api.0"}', values: "0x140"}
      - {series: 'covey_vip_held{vip="front", node="pi1"}', values: "1x100 0 1 0 1 0x40"}
      - {series: 'covey_vip_held{vip="front", node="pi2"}', values: "0x100 1 0 1 0 1x40"}
      - {series: 'covey_vip_held{vip="calm", node="pi1"}', values: "1x100 0 1 0 1x40"}
      - {series: 'covey_vip_held{vip="calm", node="pi2"}', values: "0x100 1 0 1 0x40"}
      - {series: 'covey_workload_replicas{workload="api"}', values: "2x140"}
      - {series: 'covey_workload_replicas_ready{workload="api"}', values: "1x140"}
      - {series: 'covey_workload_replicas_ready{workload="alert-sender"}', values: "1x140"}
      - {series: 'covey_instance_restarts_total{instance="api.0"}', values: "0+1x140"}
      - {series: 'covey_trouble{subject="clock", node="pi1"}', values: "1x140"}
      - {series: 'covey_alert_firing{name="CardCloned", subject="pi2", node="pi1"}', values: "1x140"}
      - {series: 'covey_alert_firing{name="PiHasTrouble", subject="pi1 clock", node="pi1"}', values: "1x140"}
      - {series: 'covey_agreed{node="pi1"}', values: "0x140"}
      - {series: 'covey_agreed{node="pi2"}', values: "1x140"}
      - {series: 'covey_alert_firing{name="CronOverdue", subject="db-backup", node="pi1"}', values: "1x140"}
      - {series: 'covey_node_disk_bytes{node="pi1"}', values: "1000x140"}
      - {series: 'covey_node_disk_free_bytes{node="pi1"}', values: "99x140"}
      - {series: 'covey_node_card_life_used_ratio{node="pi1"}', values: "0.9x140"}
      - {series: 'covey_trouble{subject="card", node="failing"}', values: "1x140"}
      - {series: 'covey_node_card_writes_total{node="slow"}', values: "0+10x140"}
      - {series: 'covey_node_card_write_seconds_total{node="slow"}', values: "0+20x140"}
      - {series: 'covey_node_card_written_bytes_total{node="busy"}', values: "0+1000000000x140"}
      - {series: 'covey_trouble{subject="power", node="earlier"}', values: "1x140"}
      - {series: 'covey_node_temperature_celsius{node="pi1"}', values: "81x140"}
      - {series: 'covey_node_undervoltage{node="pi1"}', values: "1x140"}
      - {series: 'rabbitmq_queue_messages{queue="orders"}', values: "1001x140"}
      - {series: 'smartbiz_articles_low_stock', values: "1x140"}
    promql_expr_test:
      - expr: 'count by (alertname, vip, workload, instance, subject, node, queue) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="MetricsNotCollected", instance="api.0"}', value: 1}
          - {labels: '{alertname="AddressMovesOften", vip="front"}', value: 1}
          - {labels: '{alertname="WorkloadNotReady", workload="api"}', value: 1}
          - {labels: '{alertname="WorkloadCrashes", instance="api.0"}', value: 1}
          - {labels: '{alertname="PiHasTrouble", subject="clock", node="pi1"}', value: 1}
          - {labels: '{alertname="CommitNotEverywhere"}', value: 1}
          - {labels: '{alertname="CronOverdue", workload="db-backup"}', value: 1}
          - {labels: '{alertname="AgentAlert", subject="pi2"}', value: 1}
          - {labels: '{alertname="AgentsTell"}', value: 1}
          - {labels: '{alertname="DiskFull", node="pi1"}', value: 1}
          - {labels: '{alertname="CardWearsOut", node="pi1"}', value: 1}
          - {labels: '{alertname="CardWearsOut", node="failing"}', value: 1}
          - {labels: '{alertname="CardWearsOut", node="slow"}', value: 1}
          - {labels: '{alertname="CardWearsOut", node="busy"}', value: 1}
          - {labels: '{alertname="Undervoltage", node="earlier"}', value: 1}
          - {labels: '{alertname="TooHot", node="pi1"}', value: 1}
          - {labels: '{alertname="Undervoltage", node="pi1"}', value: 1}
          - {labels: '{alertname="QueueBacklog", queue="orders"}', value: 1}
          - {labels: '{alertname="LowStock"}', value: 1}
