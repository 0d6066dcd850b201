summary: PostgreSQL with a nightly dump; on two Pis, a pair that fails over
reworded:
  - {was: 6c931659055ff362 files/backup.sh, is: 49832736a8c111c9 files/backup.sh}
  - {was: fec5ac83d3f4f759 files/links.sh, is: 37c675dcb7495a67 files/links.sh}
secrets:
  - {name: postgres, key: password, user: covey}
  - {name: postgres-backup, key: password}
spec:
  workloads:
    postgres:
      replicas: 1
      nodeSelector: null
      env:
        - {name: POSTGRES_PASSWORD, value: "${secret:postgres/password}"}
        - {name: BACKUP_PASSWORD, value: "${secret:postgres-backup/password}"}
variants:
  - when: several-pis
    notesOtherwise: |
      postgres has no standby, so it does not fail over, and a dead card loses its last writes. With two Pis, run: add postgres --update --pair
    secrets:
      - {name: postgres-replication, key: password}
    spec:
      workloads:
        postgres:
          replicas: 2
          command: [/bin/sh, "${file:pair.sh}", run]
          files: [{path: pair.sh, source: pair.sh, template: false}]
          env: [{name: REPLICATION_PASSWORD, value: "${secret:postgres-replication/password}"}]
          lifecycle:
            preStart: {exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/pair.sh" init']}}
          pair:
            follow: {exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/pair.sh" follow']}}
            keepsUp: {exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/pair.sh" keeps-up']}}
            pair: {exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/pair.sh" pair']}}
            alone: {exec: {command: [/bin/sh, -c, 'exec /bin/sh "$CONFIG_DIR/pair.sh" alone']}}
  - when: release-0.6
    spec:
      workloads:
        postgres:
          dataFormat:
            prepare: {exec: {command: [/bin/sh, "${file:postgres.sh}", initdb]}}
            export: {exec: {command: [/bin/sh, "${file:postgres.sh}", export]}}
            import: {exec: {command: [/bin/sh, "${file:postgres.sh}", import]}}
  - when: release-0.7
    spec:
      workloads:
        postgres:
          writeProbe:
            exec: {command: [/bin/sh, "${file:postgres.sh}", writable]}
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 2
link:
  default: true
  variable: DATABASE_URL
  url: "postgresql://@USER@:@PASSWORD@@${service:postgres/postgres}/@USER@"
  script: db.sh
  dump: backups/server/databases/@USER@.dump
  # Prints when an import has replaced the database of the app $1. It must work with the scripts of every release.
  # Those of 0.5 noted no time, so it prints 1 if they have left a previous database.
  importTime: >-
    sh "$CONFIG_DIR/db.sh" open "$1" -qAtc
    "SELECT substring(coalesce(shobj_description(oid, 'pg_authid'),
    (SELECT 'imported at 1' FROM pg_database WHERE datname = current_database() || '.previous'))
    FROM '^imported .* ([0-9]+)\$') FROM pg_roles WHERE rolname = current_user"
