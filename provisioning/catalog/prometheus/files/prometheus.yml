# What to scrape is said by the agent on this Pi: every agent, and every port called http, metrics or
# prometheus that answers GET /metrics in Prometheus' format, with the labels job, app, node, instance.
# (Where agent.yaml gives the status page another port than 8800, it is to be changed here too.)
global:
  scrape_interval: 30s
  evaluation_interval: 30s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: flock
    honor_labels: true # an agent's metrics name the workload that each is about
    body_size_limit: 16MB # a program that tells more is not heard, and takes no memory from the rest
    sample_limit: 50000
    http_sd_configs: &flock
      - url: http://127.0.0.1:8800/v1/targets
        refresh_interval: 30s
alerting:
  alertmanagers:
    - http_sd_configs: *flock
      relabel_configs:
        - {source_labels: [job], regex: alertmanager, action: keep}
