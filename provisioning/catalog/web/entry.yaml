summary: two small services, rest-api and metrics-app
spec:
  workloads:
    metrics-app: {nodeSelector: null}
  routes:
    api: {tls: {issuer: cluster}}
