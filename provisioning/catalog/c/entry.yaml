summary: a small C server to start from
notes: |
  the C server is on port 8081 of the virtual IP; its code is in apps/c/src of flock.git
