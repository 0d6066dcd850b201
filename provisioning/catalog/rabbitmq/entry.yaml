summary: RabbitMQ, a message broker
secrets:
  - {name: rabbitmq, key: password, user: covey}
spec:
  env: [{name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}]
  workloads:
    rabbitmq: {replicas: 1, nodeSelector: null}
  routes:
    rabbitmq: {tls: {issuer: cluster}}
variants:
  - when: release-0.6
    spec:
      workloads:
        rabbitmq:
          dataFormat:
            export: {exec: {command: [/bin/sh, "${file:rabbitmq.sh}", export]}}
            import: {exec: {command: [/bin/sh, "${file:rabbitmq.sh}", import]}}
  - when: release-0.7
    spec:
      workloads:
        rabbitmq:
          writeProbe:
            exec: {command: [/bin/sh, "${file:rabbitmq.sh}", writable]}
            periodSeconds: 20
            timeoutSeconds: 20
            failureThreshold: 2
warnings:
  restore: when rabbitmq starts from a copy, later messages will be missing, and those that apps have taken since will come again
  new: rabbitmq is about to start without its queues and their messages
link:
  variable: AMQP_URL
  url: "amqp://@USER@:@PASSWORD@@${service:rabbitmq/amqp}/@USER@"
  script: db.sh
  refuses:
    export: RabbitMQ has no dumps, because an old one would deliver finished messages again
    import: RabbitMQ has no dumps to import
    restore: "RabbitMQ has no dumps. To start the whole broker from a copy: restore rabbitmq"
    undo: RabbitMQ has no dumps, so there is no import to undo
