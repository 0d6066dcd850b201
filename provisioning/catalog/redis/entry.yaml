summary: Redis with an hourly dump; --for APP gives an app its own
reworded:
  - {was: f9731882595fd674 files/redis.sh, is: ca9a7b90bdde8262 files/redis.sh}
secrets:
  - {name: "@NAME@", key: password}
  - {name: "admin-of-@NAME@", key: password}
spec:
  workloads:
    redis:
      metadata: {name: "@NAME@"}
      env:
        - {name: REDIS_PASSWORD, value: "${secret:@NAME@/password}"}
        - {name: ADMIN_PASSWORD, value: "${secret:admin-of-@NAME@/password}"}
      backup:
        exec: {command: [/bin/sh, "${file:redis.sh}", dump, "${service:@NAME@/redis}"]}
variants:
  - when: release-0.6
    spec:
      workloads:
        "@NAME@":
          backup: {currentCopy: always} # any beginning of its log is consistent
          dataFormat: {} # a later Redis loads it
  - when: release-0.7
    spec:
      workloads:
        "@NAME@":
          writeProbe:
            exec: {command: [/bin/sh, "${file:redis.sh}", writable]}
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 2
link:
  # All users of one Redis share its channels, whatever their numbered database is.
  ownServer: true
  variable: REDIS_URL
  url: "redis://default:@PASSWORD@@${service:@SERVER@/redis}"
  script: redis.sh
  dump: dump.rdb
  importTime: '[ ! -s "$HOME/imported" ] || stat -c %Y "$HOME/imported"'
  refuses:
    remove: "the app has a Redis of its own. To remove it: destroy @SERVER@"
