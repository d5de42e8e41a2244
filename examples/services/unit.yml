# yaml-language-server: $schema=../../schema/services.schema.json
# A service without containers. It runs the systemd unit `hello@.service` from the zone's machine image.
hello:
  num_instances: 2
  service_credentials:
    - name: hello
      enable_client: false
  public_endpoints:
    - name: hello
      type: static
      port: 8080
      scheme: http
  health:
    path: /
