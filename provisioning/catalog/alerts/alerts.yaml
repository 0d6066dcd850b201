# Tells people what the Pis find wrong by themselves: a Pi that is away, an address that nobody holds, a
# commit that was not applied, a workload that crashes, a full disk, a backup that is too old. When the Pi
# that it runs on dies, another one goes on. Take away the "#" before the ways that you use; what is secret
# is sealed first, such as
#   agentctl secret seal alerts ntfy <FILE >apps/alerts/secret.yaml
# It is off in this copy. To install it, run: agentctl add alerts
apiVersion: covey.dev/v1
kind: Workload
metadata:
  name: alert-sender
  labels: {tier: monitoring}
spec:
  replicas: 0 # on: 1
  # It must move when its Pi dies, to report that. It may then repeat a message.
  data: scratch
  updateStrategy: {order: StopFirst} # two would send each alert twice
  command: [alert-sender]
  listen: all # on: cluster
  env:
    - {name: LOG_LEVEL, value: info}
    # - {name: NTFY_URL, value: "${secret:alerts/ntfy}"} # https://ntfy.sh/ and a topic of your own
    # - {name: WEBHOOK_URL, value: "${secret:alerts/webhook}"} # Slack, Mattermost, or what reads Alertmanager's
    # - {name: TELEGRAM_TOKEN, value: "${secret:alerts/telegram-token}"}
    # - {name: TELEGRAM_CHAT, value: "123456789"}
    # - {name: MAIL_TO, value: me@example.org}
    # - {name: MAIL_FROM, value: flock@example.org}
    # - {name: MAIL_SERVER, value: "smtp.example.org:587"}
    # - {name: MAIL_USER, value: flock@example.org}
    # - {name: MAIL_LOGIN, value: "${secret:alerts/mail}"}
  ports:
    - {name: http, port: 9094}
  readinessProbe: # fails while messages do not get through
    httpGet: {path: /ready, port: http}
    periodSeconds: 5
    timeoutSeconds: 5
  resources:
    limits: {memory: 32Mi}
