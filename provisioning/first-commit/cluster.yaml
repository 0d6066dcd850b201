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
  defaults:
    # A workload with one replica stays with its folder once it has written a file there, unless its
    # spec says "data: scratch". See docs/reference/data.md.
    data: keep
    # The old version of a scratch workload serves until the new one is ready. See docs/reference/updates.md.
    updateOrder: StartFirst
    # A singleton runs while either of two Pis is off. See docs/reference/failover.md.
    singletonFailover: true
    # A service keeps its address when it moves to another Pi. See docs/reference/networking.md.
    serviceAddress: Stable
    # An app connects to another only if it is linked to it. See docs/reference/isolation.md.
    networkPolicy: Isolated
    # The app that uses up the memory or the disk is stopped, not its neighbours. See docs/reference/shortages.md.
    memoryLimit: 1Gi
    diskReserve: 1Gi
  # A new version that answers clearly more requests with a server error than the old one did is
  # rolled back. See docs/reference/updates.md.
  sync: {compareRequests: true}
  nodes:
    - name: pi1
      labels: {network: wifi, zone: shelf}
    - name: pi2
      labels: {network: wifi, zone: desk}
