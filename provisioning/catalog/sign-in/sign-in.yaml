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
        url: https://dl.google.com/go/go1.26.10.linux-armv6l.tar.gz
        sha256: "7d89fd32259eb0ff647381e8c3465dc32ccfc7f71cb7b9bcd95604c3481f5109"
      arm64:
        url: https://dl.google.com/go/go1.26.10.linux-arm64.tar.gz
        sha256: "3f4227ce7b206a513e794f1393adb473a07b46e94d18bd15d1c684bbb7319797"
      amd64:
        url: https://dl.google.com/go/go1.26.10.linux-amd64.tar.gz
        sha256: "ccfe7ae822d2c2f41f4fe7c956199967a4dac22d0ee0d2b2bfdb440aab3b20c5"
  build:
    command: [sh, build.sh, "${download:go}/bin/go", v7.15.6]
    packages: [ca-certificates]
    memory: 2Gi
  command:
    - ${self:buildDir}/oauth2-proxy
    - --http-address=${self:host}:${port:http}
    - --provider=oidc
    - --code-challenge-method=S256
    - --cookie-samesite=lax
    - --authenticated-emails-file=${file:emails}
    - --reverse-proxy
    - --skip-provider-button
    - --upstream=static://202 # the answer for a user who has signed in
    - --set-xauthrequest
    - --request-logging=false # otherwise each request of each app is written to the card
  env:
    - {name: OAUTH2_PROXY_OIDC_ISSUER_URL, value: "https://accounts.google.com"}
    - {name: OAUTH2_PROXY_CLIENT_ID, value: CLIENT-ID}
    - {name: OAUTH2_PROXY_REDIRECT_URL, value: "https://auth.example.com/oauth2/callback"}
    - {name: OAUTH2_PROXY_COOKIE_DOMAINS, value: .example.com}
    - {name: OAUTH2_PROXY_WHITELIST_DOMAINS, value: .example.com}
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
