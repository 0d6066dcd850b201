summary: MiniDLNA, for the films and music on a USB disk
requires: [[--node]]
usage: "Name the Pi that has the disk at /media/usb: add media --node pi1"
notes: |
  TVs and VLC find the media server by themselves
