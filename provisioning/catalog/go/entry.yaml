summary: a small Go server to start from
notes: |
  the Go server is on port 8011 of the virtual IP; its code is in apps/go/src of flock.git
