# yaml-language-server: $schema=../../schema/services.schema.json
# End-to-end TLS. Browsers verify the router's public certificate, and the router verifies each instance's certificate
# from the zone's CA. Needs a zone with "https": docs/services/https.md
site:
  num_instances: 2
  service_credentials:
    - name: site
      enable_client: false
  public_endpoints:
    - name: site
      port: 8443
      scheme: https
  containers:
    - name: caddy
      image: caddy:2
      port: 8443
      args:
        - sh
        - -c
        - |
          caddy run --adapter caddyfile --config - <<'CONFIG'
          {
            auto_https disable_redirects
          }
          :8443 {
            tls /etc/credentials/x509/site/server/cert.pem /etc/credentials/x509/site/server/private_key.pem
            respond "from {env.ZONEWRIGHT_SERVICE}@{env.ZONEWRIGHT_INSTANCE} by {scheme}"
          }
          CONFIG
