# Receivers of a zone's alerts: https://prometheus.io/docs/alerting/latest/configuration/
# "alerts" in the zone file replaces these receivers. By default, alerts are not sent anywhere. To view them, run
# "zonewright zone tunnel ZONE --to border-0:9093".
route:
  receiver: nobody
  group_by: [alertname, zone]
  group_wait: 10s
receivers:
  - name: nobody
