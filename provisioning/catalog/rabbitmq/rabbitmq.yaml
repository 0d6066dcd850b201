# RabbitMQ from Debian's package, as one instance on one Pi. Its data
# lie in the instance's own folder, /var/lib/covey/instances/rabbitmq.0. It is off in this copy.
# To install it, run: agentctl add rabbitmq
# The management page is then on port 15672 of that Pi, for the user "covey" with the sealed password.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: rabbitmq
  labels: {tier: data}
spec:
  replicas: 0 # on: 1
  # After a dead card: agentctl restore rabbitmq
  data: keep
  # It syncs a message before it confirms it, so its folder is consistent at any instant.
  # Old backups serve only its users and queues, so it keeps few.
  backup: {currentCopy: always, schedule: "30 2 * * *", keep: 2}
  nodeSelector: {data: "true"}
  packages: [rabbitmq-server]
  user: rabbitmq
  command: [/bin/sh, "${file:rabbitmq.sh}", run]
  files:
    - path: rabbitmq.sh
      source: rabbitmq.sh
      template: false
    - {path: messages.erl, source: messages.erl, template: false}
    - {path: db.sh, source: db.sh, template: false}
    - {path: links, source: links, onChange: Hook}
  lifecycle:
    preReload:
      exec: {command: [/bin/sh, "${file:rabbitmq.sh}", reload]}
      timeoutSeconds: 100
  env:
    - {name: RABBITMQ_USER, value: covey}
    # - {name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}
  ports:
    - {name: amqp, port: 5672}
    - {name: management, port: 15672}
    - {name: prometheus, port: 15692}
    - {name: dist, port: 25672}
    - {name: epmd, port: 4369}
  # The broker's own script ends it in order: queues are written, connections closed.
  stopSignal: SIGTERM
  terminationGracePeriodSeconds: 120
  startupProbe:
    exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/rabbitmq.sh" ready']}
    periodSeconds: 5
    timeoutSeconds: 60
    failureThreshold: 60
  # Its tools start an Erlang machine of their own each time: not too often.
  readinessProbe:
    exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/rabbitmq.sh" ready']}
    periodSeconds: 60
    timeoutSeconds: 60
  livenessProbe:
    tcpSocket: {port: amqp}
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
  resources:
    limits: {memory: 512Mi, openFiles: 32768}
  oomScoreAdjust: "-500"
---
# http://rabbitmq.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: rabbitmq
spec:
  hosts: [rabbitmq.local]
  service: {name: rabbitmq, port: management}
