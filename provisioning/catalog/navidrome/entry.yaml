summary: Navidrome, for the music on a USB disk
requires: [[--node]]
usage: "Name the Pi that has the disk at /media/usb: add navidrome --node pi1"
spec:
  routes:
    navidrome: {tls: {issuer: cluster}}
notes: |
  open navidrome now: its first visitor creates the administrator
