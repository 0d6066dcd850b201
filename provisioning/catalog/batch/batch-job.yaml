# Runs every minute. API_URL leads to a ready replica of rest-api, wherever it runs.
apiVersion: covey.dev/v1
kind: CronWorkload
metadata:
  name: batch-job
  labels: {tier: batch}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 120
  command: [batch-job]
  env:
    - name: BATCH_RECORDS
      value: 50
    - name: LOG_LEVEL
      value: info
    - name: API_URL
      value: http://${service:rest-api/http}
  resources:
    limits: {memory: 32Mi}
