# A C program that the Pis compile, on port 8081 of every virtual IP. Put your own code into src.
# With a Makefile there, the build's command is [make], and make joins its packages.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: hello}
spec:
  build: {source: src, command: [gcc, -O2, -o, hello, hello.c], packages: [gcc, libc6-dev]}
  command: ["${self:buildDir}/hello"]
  replicas: 2
  data: scratch # it stores nothing, so two versions may run at once
  listen: all
  ports: [{name: http, port: 8081}]
  readinessProbe: {httpGet: {path: /, port: http}}
