# Prometheus from Debian's package, as one instance on one Pi: two days of
# data in its own folder, /var/lib/covey/instances/prometheus.0/data. It scrapes what the agents name, so
# nothing has to be edited when another workload is pushed. It is off in this copy.
# To install it, run: agentctl add monitoring
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: prometheus
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It stays with its metrics. After a dead card: agentctl restore prometheus
  data: keep
  nodeSelector: {data: "true"}
  packages: [prometheus]
  user: prometheus
  command: [/bin/sh, "${file:prometheus.sh}"]
  listen: all # on: cluster
  files:
    - {path: prometheus.sh, source: prometheus.sh, template: false}
    - {path: prometheus.yml, source: prometheus.yml, template: false, onChange: Signal}
    - {path: alerts.yml, source: alerts.yml, template: false, onChange: Signal}
  lifecycle: # Prometheus only logs a file that it refuses, and could not start with it later
    preReload: {exec: {command: [sh, -c, 'promtool check config "$CONFIG_DIR/prometheus.yml" >/dev/null']}}
  env:
    - {name: GOMEMLIMIT, value: 200MiB}
  ports:
    - {name: http, port: 9090}
  # Besides the current copy, a backup each night. Prometheus is stopped meanwhile, because it rewrites its files.
  backup:
    stop: true
    keep: 2
  startupProbe:
    httpGet: {path: /-/ready, port: http}
    periodSeconds: 3
    timeoutSeconds: 5
    failureThreshold: 100
  readinessProbe:
    httpGet: {path: /-/ready, port: http}
    periodSeconds: 10
    timeoutSeconds: 5
  terminationGracePeriodSeconds: 120
  resources:
    limits: {memory: 320Mi, openFiles: 8192}
---
# http://prometheus.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: prometheus
spec:
  hosts: [prometheus.local]
  service: {name: prometheus}
  # auth: {secret: monitoring-login} # with monitoring
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
