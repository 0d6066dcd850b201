# Host names: http://api.local/ on every virtual address leads to whichever replica is ready.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: api
spec:
  hosts: [api.local]
  service: {name: rest-api}
