# PostgreSQL from Debian's package, as one instance on one Pi. Its data lie
# in the instance's own folder, /var/lib/covey/instances/postgres.0/data, and are made at the first
# start. It is off in this copy. To install it, run agentctl add postgres. See docs/reference/databases.md.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: postgres
  labels: {tier: data}
spec:
  replicas: 0 # on: 1
  # It runs on the Pi that has its database, or nowhere. After a dead card: agentctl restore postgres
  data: keep
  nodeSelector: {data: "true"}
  packages: [postgresql]
  user: postgres
  command: [/bin/sh, "${file:postgres.sh}", run]
  listen: cluster
  files:
    - path: postgres.sh
      source: postgres.sh
      template: false
    - path: backup.sh
      source: backup.sh
      template: false
    - {path: settings.conf, source: settings.conf, template: false}
    - {path: session.sh, source: session.sh, template: false}
    - {path: dump.sh, source: dump.sh, template: false}
    - {path: load.sh, source: load.sh, template: false}
    - {path: functions.sh, source: functions.sh, template: false}
    - {path: links.sh, source: links.sh, template: false}
    - {path: db.sh, source: db.sh, template: false}
    - {path: archive, source: archive, template: false}
    - {path: rewind.sh, source: rewind.sh, template: false}
    - {path: links, source: links, onChange: Hook}
  env:
    - {name: POSTGRES_USER, value: covey}
    - {name: POSTGRES_DB, value: covey}
    - {name: SHARED_DATABASE, value: covey} # an app that uses it gets restore points; its user has the same name
    # - {name: POSTGRES_PASSWORD, value: "${secret:postgres/password}"}
    # - {name: BACKUP_PASSWORD, value: "${secret:postgres-backup/password}"}
  ports:
    - {name: postgres, port: 5432}
  lifecycle:
    preStart:
      exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/postgres.sh" init']}
      timeoutSeconds: 600
    preReload:
      exec: {command: [/bin/sh, "${file:links.sh}", reload]}
      timeoutSeconds: 100
  # A dump of the whole server each night on another Pi. "agentctl restore postgres" lists those.
  backup:
    exec: {command: [/bin/sh, "${file:backup.sh}", run, "${service:postgres/postgres}"]}
    restore:
      exec: {command: [/bin/sh, "${file:postgres.sh}", restore]}
    verify:
      exec: {command: [/bin/sh, "${file:postgres.sh}", verify, "${service:postgres/postgres}"]}
  # PostgreSQL's fast shutdown: open transactions are rolled back, everything is written.
  stopSignal: SIGINT
  terminationGracePeriodSeconds: 120
  startupProbe:
    exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/postgres.sh" ready']}
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 100
  readinessProbe:
    exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/postgres.sh" ready']}
    periodSeconds: 5
    timeoutSeconds: 5
  resources:
    limits: {memory: 512Mi, pids: 256}
  oomScoreAdjust: "-500"
