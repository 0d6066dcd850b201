# All logs in one place, for those who know Loki and its queries; apps/logs does the same with half of the
# memory. Debian's package of that name is another program: run agentctl software install loki on its Pi,
# then agentctl add loki.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: loki
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It stays with its logs. They expire within days, so it keeps few backups. After a dead card: agentctl restore loki
  data: keep
  backup: {schedule: "30 2 * * *", keep: 2}
  nodeSelector: {data: "true"}
  command: [loki]
  args: ["-config.file=${file:loki.yaml}", -config.expand-env=true]
  listen: all # on: cluster
  files:
    - {path: loki.yaml, source: loki.conf, template: false}
  env:
    - {name: GOMEMLIMIT, value: 200MiB}
  ports:
    - {name: http, port: 3100}
  startupProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 60
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 10
    timeoutSeconds: 5
  resources:
    limits: {memory: 320Mi, openFiles: 8192}
---
# http://loki.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: loki
spec:
  hosts: [loki.local]
  service: {name: loki}
  # auth: {secret: loki-login} # with loki
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
