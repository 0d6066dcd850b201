# A named tunnel keeps its name, which you choose at Cloudflare, as well as what it leads to: the service
# http://127.0.0.1:15000 with the HTTP Host Header smartbiz.local. To use it,
# seal its token, take out the "# " before TUNNEL_TOKEN, and set replicas: 1:
#   agentctl secret seal tunnel token > apps/named-tunnel/secret.yaml
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: tunnel-smartbiz
  labels: {tier: tunnel}
spec:
  replicas: 0
  command: [/bin/sh, -c, 'exec cloudflared tunnel --no-autoupdate --metrics "$HOST:$PORT" run']
  env:
    # - {name: TUNNEL_TOKEN, value: "${secret:tunnel/token}"}
    - {name: BEHIND, value: smartbiz.local} # the only host that this tunnel reaches
    - {name: NO_AUTOUPDATE, value: "true"}
  ports:
    - {name: metrics, port: 20242}
  readinessProbe:
    httpGet: {path: /ready, port: metrics}
    periodSeconds: 10
    timeoutSeconds: 5
  resources:
    limits: {memory: 128Mi}
