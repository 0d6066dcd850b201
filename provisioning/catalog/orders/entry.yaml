summary: the order pipeline on RabbitMQ, with payments, fulfillment and notifications
needs: [rabbitmq]
links: [postgres] # for the ledger
spec:
  env: [{name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}]
  workloads:
    order-generator:
      replicas: 1
      ports: [{name: http, port: 8004}] # metrics-app has 8000
    payment-service:
      replicas: 2
      backup: {suspend: true} # the app gets no restore points, because an earlier ledger would ship orders again
    fulfillment-service: {replicas: 1}
    notification-service: {replicas: 1}
notes: |
  the services of orders are on ports 8001 to 8004 of the virtual IP
