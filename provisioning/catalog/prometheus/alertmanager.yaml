# Alertmanager from Debian's package: it sends what Prometheus
# finds. Say where to by what is commented out below; what is secret is sealed first, such as
#   agentctl secret seal alerts telegram-token <FILE >apps/monitoring/secret.yaml
# Without any of these, alerts are seen on its page, http://alertmanager.local/, and sent nowhere.
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: alertmanager
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It starts on any Pi with the label, and then has forgotten its silences.
  data: scratch
  updateStrategy: {order: StopFirst} # two would send each alert twice
  nodeSelector: {data: "true"}
  packages: [prometheus-alertmanager]
  user: prometheus
  command: [/bin/sh, "${file:alertmanager.sh}", run]
  listen: all # on: cluster
  files:
    - {path: alertmanager.sh, source: alertmanager.sh, template: false}
  env:
    - {name: GOMEMLIMIT, value: 50MiB}
    # - {name: MAIL_TO, value: me@example.org}
    # - {name: MAIL_FROM, value: flock@example.org}
    # - {name: MAIL_SERVER, value: "smtp.example.org:587"}
    # - {name: MAIL_USER, value: flock@example.org}
    # - {name: MAIL_LOGIN, value: "${secret:alerts/mail}"}
    # - {name: WEBHOOK_URL, value: "${secret:alerts/webhook}"}
    # - {name: NTFY_URL, value: "${secret:alerts/ntfy}"} # https://ntfy.sh/ and your own topic
    # - {name: TELEGRAM_TOKEN, value: "${secret:alerts/telegram-token}"}
    # - {name: TELEGRAM_CHAT, value: "123456789"}
  ports:
    - {name: http, port: 9093}
  readinessProbe:
    httpGet: {path: /-/ready, port: http}
    periodSeconds: 10
    timeoutSeconds: 5
  resources:
    limits: {memory: 96Mi}
---
# http://alertmanager.local/, once it is switched on.
apiVersion: covey.dev/v1
kind: Route
metadata:
  name: alertmanager
spec:
  hosts: [alertmanager.local]
  service: {name: alertmanager}
  # auth: {secret: monitoring-login} # with monitoring
  # tls: {issuer: cluster} # HTTPS, so that the password is encrypted: docs/guides/domains.md
