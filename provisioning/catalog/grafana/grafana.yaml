# Grafana with its dashboards: the web servers, the order pipeline, SmartBiz and the flock itself. It comes
# from its vendor's packages: run agentctl software install grafana on the Pi first, then
# agentctl add grafana. The user is "admin", with the password that the command prints.
# It finds Prometheus (files/sources.conf) and the logs on its own Pi, the one with the label, and starts
# without them. For one on another Pi write ${service:NAME/http}: Grafana then waits until that is ready.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: grafana
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It stays with its users and the dashboards that you make by hand. They are in SQLite, so the nightly
  # copy needs no stop. After a dead card: agentctl restore grafana
  data: keep
  backup: {schedule: "30 2 * * *", keep: 7, beforeUpdate: true}
  nodeSelector: {data: "true"}
  user: grafana
  command: [/bin/sh, "${file:grafana.sh}"]
  listen: all
  files:
    - {path: grafana.sh, source: grafana.sh, template: false}
    - {path: sources.yaml, source: sources.conf}
    - {path: victorialogs.yaml, source: victorialogs.conf, template: false}
    - {path: loki.yaml, source: loki.conf, template: false}
    - {path: dashboards.yaml, source: dashboards.conf, template: false}
    - {path: dashboards/web.json, source: web.json, template: false, onChange: Nothing}
    - {path: dashboards/orders.json, source: orders.json, template: false, onChange: Nothing}
    - {path: dashboards/smartbiz.json, source: smartbiz.json, template: false, onChange: Nothing}
    - {path: dashboards/flock.json, source: flock.json, template: false, onChange: Nothing}
  env:
    # - {name: GF_SECURITY_ADMIN_PASSWORD, value: "${secret:grafana/password}"}
    # - {name: VICTORIALOGS, value: "127.0.0.1:9428"} # with logs
    # - {name: LOKI, value: "127.0.0.1:3100"} # with loki
    - {name: GOMEMLIMIT, value: 512MiB}
    - {name: GF_ANALYTICS_REPORTING_ENABLED, value: "false"}
    - {name: GF_ANALYTICS_CHECK_FOR_UPDATES, value: "false"}
  ports:
    - {name: http, port: 3000}
  startupProbe:
    httpGet: {path: /api/health, port: http}
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 60
  readinessProbe:
    httpGet: {path: /api/health, port: http}
    periodSeconds: 10
    timeoutSeconds: 5
  resources:
    limits: {memory: 768Mi} # Grafana documents 512 MB as its minimum
---
# http://grafana.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: grafana
spec:
  hosts: [grafana.local]
  service: {name: grafana}
  # auth: {secret: grafana-login} # with tunnels
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
