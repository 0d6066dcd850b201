# A DNS server for your network, on port 53 of every virtual address. Enter that address as the DNS
# server in your router. Your own names are in files/hosts; all others are forwarded.
#
#   dig @VIRTUAL-ADDRESS nas.home.arpa
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: dns}
spec:
  packages: [dnsmasq-base]
  command: [dnsmasq, --keep-in-foreground, "--conf-file=${file:dnsmasq.conf}"]
  replicas: 2
  data: scratch
  listen: all
  networkPolicy: {ingress: {from: ["*"]}} # every app may use it
  ports:
    - {name: dns, port: 53, protocol: UDP}
    - {name: dns-tcp, port: 53}
  files:
    - {path: dnsmasq.conf, source: dnsmasq.conf}
    - {path: hosts, source: hosts, onChange: Signal} # dnsmasq reads it again without a restart
    - {path: check-hosts.awk, source: check-hosts.awk, template: false}
  lifecycle: {preReload: {exec: {command: [awk, -f, "${file:check-hosts.awk}", "${file:hosts}"]}}}
  readinessProbe: {tcpSocket: {port: dns-tcp}}
  securityContext: {capabilities: {add: [NET_BIND_SERVICE]}} # for a port below 1024
