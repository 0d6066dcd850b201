# A Node.js server, on port 8012 of every virtual IP. Put your own code into src. Add a dependency
# with "npm install NAME" there, and commit package.json and package-lock.json.
# Debian 12 has Node.js 18, and Debian 13 has Node.js 20.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: nodejs}
spec:
  packages: [nodejs]
  build:
    source: src
    command: [npm, ci, --omit=dev, --prefer-offline, --no-audit, --no-fund, --no-update-notifier]
    packages: [npm]
  command: [node, "${self:buildDir}/server.js"]
  replicas: 2
  data: scratch # it stores nothing, so two versions may run at once
  listen: all
  ports: [{name: http, port: 8012}]
  readinessProbe: {httpGet: {path: /, port: http}}
