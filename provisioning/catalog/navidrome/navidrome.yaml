# Navidrome, a music server, from its published release: http://music.local/. It plays the disk at
# /media/usb of pi1. Open the page soon: the first visitor creates the administrator.
# To update it, change the URLs, and copy their checksums from the release's page.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: navidrome}
spec:
  downloads:
    - name: navidrome
      armhf:
        url: https://github.com/navidrome/navidrome/releases/download/v0.63.2/navidrome_0.63.2_linux_armv7.tar.gz
        sha256: "1c4165e793bcffdd34b4342bd871aac62e8f2b9f20f3d1a1ba379d7411a7c1ef"
      arm64:
        url: https://github.com/navidrome/navidrome/releases/download/v0.63.2/navidrome_0.63.2_linux_arm64.tar.gz
        sha256: "5b74fb0eea5d48e3eb7565ea4116284232509e94431cb3756aaac2128dd50a43"
      amd64:
        url: https://github.com/navidrome/navidrome/releases/download/v0.63.2/navidrome_0.63.2_linux_amd64.tar.gz
        sha256: "224c6d6fe5cc11a9c9387b97988666423de38bb5ef2e2f43ecc43d0a3dded4f0"
  command: ["${download:navidrome}/navidrome"]
  env:
    - {name: ND_ADDRESS, value: "${self:host}"}
    - {name: ND_PORT, value: "${port:http}"}
    - {name: ND_DATAFOLDER, value: "${self:home}"}
    - {name: ND_MUSICFOLDER, value: /media/usb}
  nodeSelector: {covey.dev/node: pi1}
  requiredMounts: [/media/usb]
  listen: all
  ports: [{name: http, port: 4533}]
  readinessProbe: {httpGet: {path: /ping, port: http}}
  backup: {beforeUpdate: true}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: navidrome}
spec:
  hosts: [music.local]
  service: {name: navidrome}
