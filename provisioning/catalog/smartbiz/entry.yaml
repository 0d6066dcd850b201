summary: SmartBiz, a small shop on PostgreSQL
needs: [postgres]
secrets:
  - {name: smartbiz-login, key: htpasswd, user: admin}
spec:
  workloads:
    smartbiz-api:
      replicas: 1
      env: [{name: PGPASSWORD, value: "${secret:postgres/password}"}]
    smartbiz-ui: {replicas: 1, listen: cluster}
  routes:
    smartbiz: {auth: {secret: smartbiz-login}, tls: {issuer: cluster}}
variants:
  - when: several-pis # with one replica, the shop would be down until it has moved
    spec:
      workloads:
        smartbiz-api: {replicas: 2}
        smartbiz-ui: {replicas: 2}
