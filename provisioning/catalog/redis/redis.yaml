# Redis from Debian's package, on one Pi. "agentctl add redis" installs it with its passwords. By hand, give
# it two sealed ones as REDIS_PASSWORD and ADMIN_PASSWORD. See docs/reference/databases.md.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: redis}
spec:
  packages: [redis-server]
  command: [/bin/sh, "${file:redis.sh}", run]
  listen: cluster
  ports: [{name: redis}]
  files:
    - {path: redis.sh, source: redis.sh, template: false}
    - {path: settings.conf, source: settings.conf, template: false}
  data: keep
  # As often as an app's files are copied. beforeUpdate also holds for the updates of the app that it belongs to.
  backup:
    schedule: "@hourly"
    keep: 24
    keepDaily: 14
    keepWeekly: 8
    beforeUpdate: true
    exec: {command: [/bin/sh, "${file:redis.sh}", dump, "${service:redis/redis}"]}
    restore:
      exec: {command: [/bin/sh, "${file:redis.sh}", restore]}
  readinessProbe:
    exec: {command: [/bin/sh, "${file:redis.sh}", ready]}
    periodSeconds: 5
    timeoutSeconds: 5
  resources:
    limits: {memory: 256Mi}
