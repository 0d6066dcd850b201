summary: opens hosts to the internet, under your own domain at Cloudflare
requires: [[BEHIND], [TUNNEL_TOKEN]]
usage: "Pipe the tunnel's token into: ssh covey@pi1.local add named-tunnel BEHIND=smartbiz.local --seal TUNNEL_TOKEN"
spec:
  workloads:
    tunnel-smartbiz:
      metadata: {name: named-tunnel}
      replicas: 1
      data: scratch
      packages: [vendor-cloudflared]
      env: [{name: BEHIND, remove: true}]
notes: |
  at Cloudflare, give the tunnel the service http://127.0.0.1:15000, and your BEHIND as its HTTP Host Header
