# One instance, on any Pi that has the label. When its Pi dies it starts on another one.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: metrics-app
  labels: {tier: front}
spec:
  replicas: 1
  data: scratch
  command: [metrics-app]
  nodeSelector: {network: wifi}
  listen: all
  ports:
    - name: http
      port: 8000
  env:
    - name: INTERVAL
      value: 10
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
