summary: WordPress with MariaDB
from: recipes/wordpress
spec:
  routes:
    wordpress: {tls: {issuer: cluster}}
notes: |
  open wordpress now: its first visitor chooses the administrator's password
