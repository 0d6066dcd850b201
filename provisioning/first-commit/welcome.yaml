# https://welcome.local/ shows that the virtual IP, .local names and the cluster's CA work for your
# device. Delete this folder when you have an app of your own.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: welcome}
spec:
  packages: [busybox]
  command: [busybox, httpd, -f, -p, "${self:host}:${port:http}", -h, "${self:configDir}"]
  files:
    - path: index.html
      content: |
        <!doctype html>
        <title>Covey</title>
        <h1>Your cluster runs</h1>
        <p>To deploy an app, run this in its repository:</p>
        <pre>git push covey@${node:name}.local:NAME.git main</pre>
        <p>If your browser has warned about this page, install
        <a href="http://${node:address}:8800/ca.crt">the cluster's CA</a>.</p>
  replicas: 2
  data: scratch
  ports: [{name: http}]
  readinessProbe: {httpGet: {path: /}}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: welcome}
spec:
  hosts: [welcome.local]
  service: {name: welcome}
  tls: {issuer: cluster}
