summary: a job that calls rest-api every minute
from: example/apps/batch
needs: [web]
