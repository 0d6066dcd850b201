# All logs in one place, searchable at logs.local/select/vmui: VictoriaLogs, which needs less memory
# than Loki (apps/loki). Debian has neither: run agentctl software install victoria-logs on the Pi, then
# agentctl add logs. It also writes "logsTo: victorialogs" into cluster.yaml: every Pi then sends the logs
# of its workloads there, and Grafana shows them.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: victorialogs
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It stays with its logs. They expire within days, so it keeps few backups. After a dead card: agentctl restore victorialogs
  data: keep
  backup: {schedule: "30 2 * * *", keep: 2}
  nodeSelector: {data: "true"}
  command:
    - /bin/sh
    - -c
    - exec /usr/local/bin/victoria-logs -storageDataPath="$HOME/data" -httpListenAddr=":$PORT"
      -retentionPeriod=2d -retention.maxDiskSpaceUsageBytes=5GB -memory.allowedBytes=64MB
  listen: all # on: cluster
  ports:
    - {name: http, port: 9428}
  readinessProbe:
    httpGet: {path: /health, port: http}
    periodSeconds: 5
    timeoutSeconds: 5
  resources:
    limits: {memory: 192Mi, openFiles: 8192}
---
# http://logs.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: logs
spec:
  hosts: [logs.local]
  service: {name: victorialogs}
  # auth: {secret: logs-login} # with logs
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
