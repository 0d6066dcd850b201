summary: Loki, in place of logs; it needs twice the memory
cluster: {logsTo: loki}
secrets:
  - {name: loki-login, key: htpasswd, user: admin}
spec:
  workloads:
    loki: {replicas: 1, nodeSelector: null, listen: cluster, packages: [vendor-loki]}
  routes:
    loki: {auth: {secret: loki-login}, tls: {issuer: cluster}}
notes: |
  a Grafana that you have added earlier shows these logs after: add grafana --update
