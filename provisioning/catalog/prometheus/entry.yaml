summary: Prometheus with alert rules, and Alertmanager
secrets:
  - {name: prometheus-login, key: htpasswd, user: admin}
spec:
  workloads:
    prometheus: {replicas: 1, nodeSelector: null, listen: cluster}
    alertmanager: {replicas: 1, nodeSelector: null, listen: cluster}
  routes:
    prometheus: {auth: {secret: prometheus-login}, tls: {issuer: cluster}}
    alertmanager: {auth: {secret: prometheus-login}, tls: {issuer: cluster}}
notes: |
  alertmanager has the login of prometheus. To get alerts on your phone or by mail, see docs/guides/monitoring.md
