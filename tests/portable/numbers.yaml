# Numbers that are part of a text, in each of their forms. tests/schema/accepted.yaml has the others.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: cores}
spec:
  command: [x]
  resources:
    requests: {cpu: 1, memory: 2048Ki}
    limits: {cpu: 1.5, memory: 1Gi}
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: thousandths}
spec:
  command: [x]
  oomScoreAdjust: -1
  resources:
    requests: {cpu: 100m, memory: 32Mi}
    limits: {memory: 100Mi}
  logs: {maxSize: 10Mi}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: interval}
spec: {command: [x], schedule: "@every 5m"}
---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: steps}
spec: {command: [x], schedule: "*/5 1-2 3 4 *"}
