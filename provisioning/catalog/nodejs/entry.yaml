summary: a small Node.js server to start from
notes: |
  the Node.js server is on port 8012 of the virtual IP; its code is in apps/nodejs/src of flock.git
