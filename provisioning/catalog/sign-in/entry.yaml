summary: oauth2-proxy, one sign-in for all apps below your domain
requires: [[DOMAIN], [ISSUER], [CLIENT_ID], [EMAIL], [OAUTH2_PROXY_CLIENT_SECRET]]
usage: >-
  Pipe the client's secret into: ssh covey@pi1.local add sign-in DOMAIN=example.com ISSUER=https://accounts.google.com
  CLIENT_ID=ID EMAIL=you@example.com --seal OAUTH2_PROXY_CLIENT_SECRET
secrets:
  - {name: sign-in, key: cookie}
settings:
  env:
    - {name: OAUTH2_PROXY_OIDC_ISSUER_URL, value: "$(ISSUER)"}
    - {name: OAUTH2_PROXY_CLIENT_ID, value: "$(CLIENT_ID)"}
    - {name: OAUTH2_PROXY_REDIRECT_URL, value: "https://auth.$(DOMAIN)/oauth2/callback"}
    - {name: OAUTH2_PROXY_COOKIE_DOMAINS, value: ".$(DOMAIN)"}
    - {name: OAUTH2_PROXY_WHITELIST_DOMAINS, value: ".$(DOMAIN)"}
  workloads:
    sign-in:
      files: [{path: emails, content: "$(EMAIL)\n"}]
  routes:
    sign-in:
      hosts: ["auth.$(DOMAIN)"]
notes: |
  to protect an app, give its Route: auth: {forward: {service: {name: sign-in}, userHeader: X-Auth-Request-Email}}
