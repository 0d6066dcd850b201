# Two instances, spread over the Pis. "listen: all" lets them answer on the virtual IP too.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: rest-api
  labels: {tier: front}
spec:
  replicas: 2
  data: scratch
  command: [rest-api]
  listen: all
  ports:
    - name: http
      port: 5000
  env:
    - name: NODE_NAME
      value: ${node:name}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 2
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    initialDelaySeconds: 5
    periodSeconds: 5
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 10
  resources:
    limits: {memory: 64Mi}
