# A way in from the internet, without an open port in the router: cloudflared, from its vendor's package
# (agentctl software install cloudflared, on the Pis that have the label data: "true"). It is off in this
# copy: whoever knows the name gets in, so the Route behind it needs a password (spec.auth).
# A tunnel leads to the reverse proxy of its own Pi, 127.0.0.1:15000, which bounds how often each client may ask.
#
# A quick tunnel needs no account and gets a new public name at each start: agentctl status shows it.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: tunnel-grafana
  labels: {tier: tunnel}
spec:
  replicas: 0 # on: 1
  nodeSelector: {data: "true"}
  updateStrategy: {order: StopFirst} # each process gets a public URL of its own
  dependsOn: [grafana]
  command: [/bin/sh, -c, 'exec cloudflared tunnel --no-autoupdate --metrics "$HOST:$PORT"
    --url http://127.0.0.1:15000 --http-host-header "$BEHIND"']
  env:
    - {name: BEHIND, value: grafana.local}
  ports:
    - {name: metrics, port: 20241}
  startupProbe: # asks for the public name
    httpGet: {path: /quicktunnel, port: metrics}
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 60
  readinessProbe: # whether the tunnel is connected
    httpGet: {path: /ready, port: metrics}
    periodSeconds: 10
    timeoutSeconds: 5
  resources:
    limits: {memory: 128Mi}
