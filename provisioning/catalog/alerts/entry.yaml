summary: sends the cluster's alerts by ntfy, Telegram, mail or a webhook
requires: [[NTFY_URL, WEBHOOK_URL, TELEGRAM_TOKEN, MAIL_TO]]
usage: "For example: echo https://ntfy.sh/YOUR-TOPIC | ssh covey@pi1.local add alerts --seal NTFY_URL"
spec:
  workloads:
    alert-sender: {replicas: 1, listen: cluster}
notes: |
  to send a test message, run on a Pi: agentctl alerts test
