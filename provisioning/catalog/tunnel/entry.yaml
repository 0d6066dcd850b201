summary: opens one host to the internet, under a random name from Cloudflare
requires: [[BEHIND]]
hostVariable: BEHIND
usage: "Name the host that everybody on the internet may reach: add tunnel BEHIND=smartbiz.local"
spec:
  workloads:
    tunnel-grafana:
      metadata: {name: tunnel}
      replicas: 1
      data: scratch
      nodeSelector: null
      dependsOn: null
      packages: [vendor-cloudflared]
      env: [{name: BEHIND, remove: true}]
notes: |
  status shows the tunnel's public URL, which changes at each start
