summary: a small Flask app to start from
spec:
  routes:
    python: {tls: {issuer: cluster}}
notes: |
  the code of the Flask app is in apps/python/src of flock.git
