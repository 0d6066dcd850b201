summary: Grafana with dashboards of the cluster and the example's apps
needs: [prometheus]
secrets:
  - {name: grafana, key: password, user: admin}
spec:
  workloads:
    grafana:
      replicas: 1
      nodeSelector: null
      listen: cluster
      packages: [vendor-grafana]
      env: [{name: GF_SECURITY_ADMIN_PASSWORD, value: "${secret:grafana/password}"}]
      files:
        - path: sources.yaml # Prometheus may be on another Pi
          content: |
            apiVersion: 1
            datasources:
              - name: Prometheus
                uid: prometheus
                type: prometheus
                access: proxy
                url: http://${service:prometheus/http}
                isDefault: true
                jsonData: {timeInterval: 30s}
  routes:
    grafana: {tls: {issuer: cluster}}
variants:
  - when: with-logs
    spec:
      env: [{name: VICTORIALOGS, value: "${service:victorialogs/http}"}]
  - when: with-loki
    spec:
      env: [{name: LOKI, value: "${service:loki/http}"}]
