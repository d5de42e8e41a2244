# yaml-language-server: $schema=../../schema/services.schema.json
# Pages for signed-in users only. The router handles sign-in and passes the user in a header.
# Needs a zone with "https" and "signIn": docs/services/https.md
handbook:
  num_instances: 1
  public_endpoints:
    - name: handbook
      port: 8080
      scheme: http
      enable_sso_proxy: true
  containers:
    - name: caddy
      image: caddy:2
      port: 8080
      args:
        - sh
        - -c
        - |
          caddy run --adapter caddyfile --config - <<'CONFIG'
          :8080 {
            respond "For {header.X-Forwarded-Email} only"
          }
          CONFIG
