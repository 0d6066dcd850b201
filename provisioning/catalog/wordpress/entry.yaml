summary: WordPress with MariaDB
spec:
  routes:
    wordpress: {tls: {issuer: cluster}}
notes: |
  open wordpress now: its first visitor chooses the administrator's password
variants:
  - when: release-0.6
    spec:
      workloads:
        wordpress: {dataFormat: {}} # MariaDB converts its files, and never converts them back
