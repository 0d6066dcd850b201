# Documents that both refuse. Each is tried alone; test_schemas.py makes thousands more.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], replicas: two}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], replicas: "2"}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], replicas: 257}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: Not_A_Name}
spec: {command: [x]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], colour: green}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w, namespace: default}
spec: {command: [x]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: []}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], singleton: yes}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], env: [{name: 1A, value: b}]}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], resources: {limits: {memory: 1.5Gi}}}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: w}
spec: {command: [x], readinessProbe: {httpGet: {path: health}}}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: w}
spec: {command: [x]}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: w}
spec: {command: [x], schedule: "@daily", replicas: 2}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: w}
spec: {command: [x], schedule: "@daily", restartPolicy: Always}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: v}
spec: {address: pi1.local}
---
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: v}
spec: {ports: [{port: 0, workload: behind}]}
---
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: c}
spec: {pool: 192.168.1.0/24}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: r}
spec: {hosts: [a.local], service: {name: behind}, allow: [home]}
