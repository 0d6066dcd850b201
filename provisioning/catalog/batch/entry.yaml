summary: a job that calls rest-api every minute
needs: [web]
