# Documents that agentd and the JSON Schemas accept. Each is tried alone.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: smallest}
spec: {command: [x]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: everything
  labels: {tier: front, version: 1.5, beta: true, example.com/owner: ann, empty: ""}
spec:
  replicas: 2
  singleton: false
  command: [rest-api, --verbose, 5, no]
  args: ["", null, two words]
  env:
    - name: TEXT
      value: hello
    - {name: NUMBER, value: 80}
    - {name: NORWAY, value: no}
    - {name: NOTHING, value: null}
    - {name: EMPTY}
    - {name: NODE, value: "${node:name} ${node:address} ${HOME}"}
  workingDir: /srv/app
  user: www-data
  listen: all
  ports:
    - {name: http, port: 8080}
    - {name: metrics, port: 0}
    - {name: "7"}
  startupProbe:
    exec: {command: [test, -e, /ready]}
    failureThreshold: 30
  readinessProbe:
    httpGet: {path: "/health?full=1", port: http}
    initialDelaySeconds: 0
    periodSeconds: 1
    timeoutSeconds: 600
    successThreshold: 100
    failureThreshold: 1
  livenessProbe:
    tcpSocket: {port: 8080}
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 0
  nodeSelector: {zone: shelf, count: 3}
  resources:
    limits: {memory: 32Mi, cpu: 0.5}
  variables: {LEVEL: info, COUNT: 5}
  reloadSignal: SIGUSR1
  files:
    - {path: etc/app.conf, content: "level = ${var:LEVEL}", mode: 0440, onChange: Signal}
    - {path: empty, content: "", template: false, onChange: Nothing}
  topologySpreadConstraints:
    - {topologyKey: zone, maxSkew: 2, whenUnsatisfiable: ScheduleAnyway}
    - topologyKey: covey.dev/node
  dependsOn: [behind, VirtualIP/outside]
---
# Fields without a value are fields left out.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: nothing, labels: }
spec:
  command: [x]
  args:
  env:
  replicas: null
  singleton: ~
  listen:
  ports: []
  resources: {limits: {memory: , cpu: 250m}}
  readinessProbe:
  dependsOn: []
  nodeSelector: {}
---
# Names that YAML would read as something else.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: 8080}
spec:
  command: [true, 1]
  ports: [{port: 80}]
  livenessProbe: {httpGet: {port: 80}}
  readinessProbe: {httpGet: {}}
  user: no
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: job, labels: {a: b}}
spec:
  schedule: "*/5 0-6,22 * jan-mar mon"
  concurrencyPolicy: Replace
  startingDeadlineSeconds: 604800
  suspend: true
  restartPolicy: OnFailure
  command: [job]
  resources: {limits: {memory: 1Ti}}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: job}
spec: {schedule: "@hourly", command: [job]}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec: {address: 10.0.0.17, mode: strict}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec:
  ports:
  - {port: 80, workload: behind, targetPort: http}
  - {port: 9100, address: 192.168.1.5}
  - {port: 631, address: 192.168.1.6, targetPort: 6310}
---
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: home}
---
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: home}
spec:
  pool: 192.168.1.210-192.168.1.230
  holdDownSeconds: 3600
  nodes:
    - {name: pi1, labels: {zone: shelf}}
    - name: pi2
---
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: home}
spec:
  variables: {ZONE: home}
  sync:
    healthTimeoutSeconds: 0
    rollback: false
    compareRequests: true
    canary: pi1
    drift: warn
    apps: [{name: web, drift: "off"}, {name: api}]
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: web, labels: {a: b}}
spec:
  hosts: [web.local, 7.local]
  path: /app
  service: {name: behind, port: http}
  virtualIP: outside
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: web}
spec: {hosts: [web.local], service: {name: behind}}
---
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec:
  servers: [pi1]
  agents: {zone: shelf}
  version: v1.34.3+k3s1
  interface: wlan0
  disable: [traefik, servicelb]
  args: [--write-kubeconfig-mode=0640]
---
apiVersion: covey.dev/v1
kind: SealedSecret
metadata: {name: db}
spec:
  recipients: [{node: pi1, key: QUJD}, {node: pi2, key: QUJDRA==}]
  encryptedData: {password: QUJD}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: r}
spec:
  hosts: [a.local]
  service: {name: behind}
  allow: [192.168.1.0/24, 10.1.2.3]
  requestsPerSecond: 50
