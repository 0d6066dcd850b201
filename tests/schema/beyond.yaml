# Documents that agentd refuses though a JSON Schema cannot see why. Each is tried alone.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], singleton: true, replicas: 2}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], dependsOn: [not-there]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], readinessProbe: {httpGet: {port: web}}}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], env: [{name: A, value: "${service:nobody/http}"}]}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: w}
spec: {command: [x], schedule: 61 * * * *}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: v}
spec: {address: 10.9.9.9}
---
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: c}
spec: {pool: 10.0.0.9-10.0.0.1}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: w}
spec: {hosts: [a.local], service: {name: nobody}}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], files: [{path: a}]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x, "${var:MISSING}"]}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: r}
spec: {hosts: [a.local], service: {name: behind}, auth: {}}
