# SmartBiz: articles, customers and orders on the PostgreSQL of apps/postgres. Off as it is shipped, like
# that one; agentctl add smartbiz installs both. The page is then at http://smartbiz.local/,
# behind the password that the command prints.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: smartbiz-api
  labels: {tier: shop}
spec:
  replicas: 0 # on: 1
  data: scratch
  dependsOn: [postgres]
  command: [smartbiz-api]
  listen: cluster # it trusts the user name that smartbiz-ui passes on
  ports:
    - {name: http, port: 8000}
  env:
    - {name: DATABASE_URL, value: "postgresql://covey@${service:postgres/postgres}/covey"}
    # - {name: PGPASSWORD, value: "${secret:postgres/password}"}
  startupProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 1
    timeoutSeconds: 2
    failureThreshold: 100
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 2
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    periodSeconds: 5
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 64Mi}
---
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: smartbiz-ui
  labels: {tier: shop}
spec:
  replicas: 0 # on: 1
  data: scratch
  dependsOn: [smartbiz-api]
  command: [smartbiz-ui]
  listen: all # on: cluster
  ports:
    - {name: http, port: 8080}
  env:
    - {name: API_URL, value: "http://${service:smartbiz-api/http}"}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 2
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 64Mi}
---
# http://smartbiz.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: smartbiz
spec:
  hosts: [smartbiz.local]
  service: {name: smartbiz-ui}
  # auth: {secret: smartbiz-login} # with smartbiz
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
