summary: two small services, rest-api and metrics-app
from: example/apps/web
spec:
  workloads:
    metrics-app: {nodeSelector: null}
  routes:
    api: {tls: {issuer: cluster}}
