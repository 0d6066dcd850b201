# What the whole cluster shares.
apiVersion: covey.dev/v1
kind: Cluster
metadata:
  name: home
spec:
  # Addresses that virtual IPs are given from: of your network, and outside your router's DHCP range.
  pool: 10.77.0.210-10.77.0.230
  # logsTo: victorialogs # with logs
  # logsTo: loki # with loki
  # A workload with one replica stays with its folder once it has written a file there, unless its
  # spec says "data: scratch". See docs/data-and-backups.md.
  # The old version of a scratch workload serves until the new one is ready. See docs/updates.md.
  # A singleton runs while either of two Pis is off. See docs/failures.md.
  defaults: {data: keep, updateOrder: StartFirst, singletonFailover: true}
  # A new version that answers clearly more requests with a server error than the old one did is
  # rolled back. See docs/updates.md.
  sync: {compareRequests: true}
  nodes:
    - name: pi1
      labels: {network: wifi, zone: shelf}
    - name: pi2
      labels: {network: wifi, zone: desk}
