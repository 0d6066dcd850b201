# The order pipeline on the RabbitMQ of apps/rabbitmq: orders, payments, fulfillment, notifications. It
# is off like that one; agentctl add orders installs both.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: order-generator
  labels: {tier: orders}
spec:
  replicas: 0 # on: 1
  updateStrategy: {order: StopFirst} # its folder has the orders that it could not send yet
  dependsOn: [rabbitmq]
  command: [order-generator]
  listen: all
  ports:
    - name: http
      port: 8000
  env:
    - {name: RABBITMQ_ADDRESS, value: "${service:rabbitmq/amqp}"}
    - {name: RABBITMQ_USER, value: covey}
    # - {name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    initialDelaySeconds: 5
    periodSeconds: 10
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 32Mi}
---
# Two replicas, on different Pis while there are two. PORT is chosen by the Pi, so both can run on one.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: payment-service
  labels: {tier: orders}
spec:
  replicas: 0 # on: 2
  data: scratch
  dependsOn: [rabbitmq]
  command: [payment-service]
  listen: all
  ports:
    - name: http
      port: 8001
  env:
    - {name: RABBITMQ_ADDRESS, value: "${service:rabbitmq/amqp}"}
    - {name: RABBITMQ_USER, value: covey}
    # - {name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    initialDelaySeconds: 5
    periodSeconds: 10
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 32Mi}
---
# Ships what was paid.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: fulfillment-service
  labels: {tier: orders}
spec:
  replicas: 0 # on: 1
  data: scratch
  dependsOn: [rabbitmq]
  command: [fulfillment-service]
  listen: all
  ports:
    - name: http
      port: 8002
  env:
    - {name: RABBITMQ_ADDRESS, value: "${service:rabbitmq/amqp}"}
    - {name: RABBITMQ_USER, value: covey}
    # - {name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    initialDelaySeconds: 5
    periodSeconds: 10
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 32Mi}
---
# Tells the customers: a line in the log each, or mails with NOTIFY_SINK=smtp.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: notification-service
  labels: {tier: orders}
spec:
  replicas: 0 # on: 1
  data: scratch
  dependsOn: [rabbitmq]
  command: [notification-service]
  listen: all
  ports:
    - name: http
      port: 8003
  env:
    - {name: RABBITMQ_ADDRESS, value: "${service:rabbitmq/amqp}"}
    - {name: RABBITMQ_USER, value: covey}
    # - {name: RABBITMQ_PASSWORD, value: "${secret:rabbitmq/password}"}
  readinessProbe:
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 2
  livenessProbe:
    httpGet: {path: /health, port: http}
    initialDelaySeconds: 5
    periodSeconds: 10
    timeoutSeconds: 2
  terminationGracePeriodSeconds: 15
  resources:
    limits: {memory: 32Mi}
