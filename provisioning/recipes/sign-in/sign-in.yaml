# One sign-in for all apps below your domain, with oauth2-proxy and an OpenID Connect provider.
#
# 1. Replace example.com by your domain. Its certificates need an ACME account in cluster.yaml.
# 2. Register a client at your provider, with the redirect URL below. Enter its URL and the client's id.
# 3. List who may sign in, in files/emails.
# 4. Seal the client's secret and a key for the cookies:
#      openssl rand -hex 16 | tr -d '\n' > cookie
#      agentctl secret seal sign-in --from-file client --from-file cookie > apps/sign-in/secret.yaml
# 5. Give each app's Route tls, and this line:
#      auth: {forward: {service: {name: sign-in}, userHeader: X-Auth-Request-Email}}
#
# A link to https://auth.example.com/oauth2/sign_out signs the user out of all apps.
#
# Each Pi builds oauth2-proxy once, which takes minutes and 1.6 GB of its card. To skip that, download
# a file of github.com/oauth2-proxy/oauth2-proxy/releases instead of Go, and remove build.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: sign-in}
spec:
  downloads:
    - name: go
      armhf:
        url: https://dl.google.com/go/go1.26.7.linux-armv6l.tar.gz
        sha256: "6a41557335d1d9fa9bfc7439cedcfd0e4df2fc83d916175b5f3eae4685f5fe3f"
      arm64:
        url: https://dl.google.com/go/go1.26.7.linux-arm64.tar.gz
        sha256: "5a4ec883379d51ee9ce1040d5e87f8d35e20387574dd8c947feb01eabc3c1b37"
      amd64:
        url: https://dl.google.com/go/go1.26.7.linux-amd64.tar.gz
        sha256: "ffb5f8de10c62550dfddab66b36b57030721e0a44a3218e9e1181d7b59f121ca"
  build:
    command: [sh, build.sh, "${download:go}/bin/go"]
    packages: [ca-certificates]
    memory: 2Gi
  command:
    - ${self:buildDir}/oauth2-proxy
    - --http-address=${self:host}:${port:http}
    - --provider=oidc
    - --oidc-issuer-url=https://accounts.google.com
    - --client-id=CLIENT-ID
    - --code-challenge-method=S256
    - --redirect-url=https://auth.example.com/oauth2/callback
    - --cookie-domain=.example.com
    - --cookie-samesite=lax
    - --whitelist-domain=.example.com
    - --authenticated-emails-file=${file:emails}
    - --reverse-proxy
    - --skip-provider-button
    - --upstream=static://202 # the answer for a user who has signed in
    - --set-xauthrequest
    - --request-logging=false # otherwise each request of each app is written to the card
  env:
    - {name: OAUTH2_PROXY_CLIENT_SECRET, value: "${secret:sign-in/client}"}
    - {name: OAUTH2_PROXY_COOKIE_SECRET, value: "${secret:sign-in/cookie}"}
  files: [{path: emails, source: emails}]
  replicas: 2 # the session is in the cookie, so either one can answer
  data: scratch
  listen: cluster
  ports: [{name: http, port: 4180}]
  readinessProbe: {httpGet: {path: /ping, port: http}}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: sign-in}
spec:
  hosts: [auth.example.com]
  service: {name: sign-in}
  tls: {issuer: acme}
