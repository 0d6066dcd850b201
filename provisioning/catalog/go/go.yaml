# A Go program that the Pis compile, on port 8011 of every virtual IP. Put your own module into src.
# Debian 12 has Go 1.19, and Debian 13 has Go 1.24.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: go}
spec:
  build:
    source: src
    command: [go, build, -o, server, .]
    packages: [golang-go, ca-certificates]
    env: [{name: CGO_ENABLED, value: "0"}]
  command: ["${self:buildDir}/server"]
  replicas: 2
  data: scratch # it stores nothing, so two versions may run at once
  listen: all
  ports: [{name: http, port: 8011}]
  readinessProbe: {httpGet: {path: /, port: http}}
