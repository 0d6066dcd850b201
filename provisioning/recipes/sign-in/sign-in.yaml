# One sign-in for all apps below your domain, with oauth2-proxy and an OpenID Connect provider.
#
# 1. Replace example.com by your domain, and each CHECKSUM by the one on the release's page.
# 2. Register a client at your provider, with the redirect URL below. Enter its URL and the client's id.
# 3. List who may sign in, in files/emails.
# 4. Seal the client's secret and a key for the cookies:
#      openssl rand -hex 16 | tr -d '\n' > cookie
#      agentctl secret seal sign-in --from-file client --from-file cookie > apps/sign-in/secret.yaml
# 5. Give each app's Route tls, and this line:
#      auth: {forward: {service: {name: sign-in}, userHeader: X-Auth-Request-Email}}
#
# A link to https://auth.example.com/oauth2/sign_out signs the user out of all apps.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: sign-in}
spec:
  downloads:
    - name: oauth2-proxy
      armhf:
        url: https://github.com/oauth2-proxy/oauth2-proxy/releases/download/v7.15.6/oauth2-proxy-v7.15.6.linux-armv7.tar.gz
        sha256: CHECKSUM
      arm64:
        url: https://github.com/oauth2-proxy/oauth2-proxy/releases/download/v7.15.6/oauth2-proxy-v7.15.6.linux-arm64.tar.gz
        sha256: CHECKSUM
      amd64:
        url: https://github.com/oauth2-proxy/oauth2-proxy/releases/download/v7.15.6/oauth2-proxy-v7.15.6.linux-amd64.tar.gz
        sha256: CHECKSUM
  command:
    - ${download:oauth2-proxy}/oauth2-proxy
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
