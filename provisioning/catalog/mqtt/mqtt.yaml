# An MQTT broker on port 1883 of every virtual address. Everybody in your network may use it until
# you add passwords: see files/mosquitto.conf.
#
#   mosquitto_pub -h VIRTUAL-ADDRESS -t home/lamp -m on -r
#   mosquitto_sub -h VIRTUAL-ADDRESS -t 'home/#' -v
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: mqtt}
spec:
  packages: [mosquitto]
  command: [mosquitto, -c, "${file:mosquitto.conf}"]
  listen: all
  networkPolicy: {ingress: {from: ["*"]}} # every app may use it
  ports: [{name: mqtt, port: 1883}]
  files:
    - {path: mosquitto.conf, source: mosquitto.conf}
    # - {path: passwords, content: "${secret:mqtt/passwords}", mode: "0400"}
  readinessProbe: {tcpSocket: {port: mqtt}}
  backup: {stop: true, beforeUpdate: true} # it saves when it stops, so it is stopped for a copy
