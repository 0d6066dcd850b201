# A DLNA server for the music, pictures and films on a USB disk. TVs and VLC find it by themselves.
# It expects the disk on pi1 at /media/usb, readable by everybody. In that Pi's /etc/fstab:
#
#   LABEL=media /media/usb auto ro,nofail 0 0
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: media}
spec:
  packages: [minidlna]
  command: [minidlnad, -S, -r, -P, /tmp/minidlna.pid, -f, "${file:minidlna.conf}"]
  nodeSelector: {covey.dev/node: pi1} # the Pi with the disk
  requiredMounts: [/media/usb]
  data: scratch # its folder has only the index, which it can make again
  listen: all
  ports: [{name: http, port: 8200}]
  files: [{path: minidlna.conf, source: minidlna.conf}]
  lifecycle: {preStart: {exec: {command: [ln, -sf, /dev/stdout, minidlna.log]}}} # for agentctl logs
  readinessProbe: {httpGet: {path: /rootDesc.xml, port: http}}
