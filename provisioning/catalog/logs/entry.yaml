summary: VictoriaLogs, to search the logs of all Pis
cluster: {logsTo: victorialogs}
secrets:
  - {name: logs-login, key: htpasswd, user: admin}
spec:
  workloads:
    victorialogs: {replicas: 1, nodeSelector: null, listen: cluster, packages: [vendor-victoria-logs]}
  routes:
    logs: {auth: {secret: logs-login}, tls: {issuer: cluster}}
notes: |
  a Grafana that you have added earlier shows these logs after: add grafana --update
