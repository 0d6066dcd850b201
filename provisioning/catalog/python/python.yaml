# A Python web app with a requirements.txt, at http://python.local/ and on port 8010 of every
# virtual IP. Put your own code into src. Each version gets a venv of its own, so a rollback does
# not run pip.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: python}
spec:
  # pip installs only those requirements that Debian's packages do not already meet.
  packages: [python3-flask, python3-gunicorn]
  build:
    source: src
    command:
      - sh
      - -ec
      - |
        python3 -m venv --system-site-packages --without-pip venv
        venv/bin/python -m pip install --disable-pip-version-check -r requirements.txt
    packages: [python3-pip, python3-venv]
  command: ["${self:buildDir}/venv/bin/python", -m, gunicorn]
  args: [--bind, "${self:host}:${port:http}", --pythonpath, "${self:buildDir}", "app:app"]
  listen: all
  ports: [{name: http, port: 8010}]
  readinessProbe: {httpGet: {path: /ready, port: http}}
  updateStrategy: {order: StartFirst} # two versions may share $HOME, as SQLite allows
  backup: {beforeUpdate: true}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: python}
spec:
  hosts: [python.local]
  service: {name: python}
