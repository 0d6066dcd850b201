summary: metrics, alert rules and dashboards (prometheus and grafana)
needs: [prometheus, grafana]
