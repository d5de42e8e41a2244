# The zone's Prometheus, which runs on the border. It discovers machines through the zone's DNS as soon as they join.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels: { zone: '${ZW_ZONE}' }

rule_files: [alerts.yml]
alerting:
  alertmanagers:
    - static_configs: [{ targets: ['127.0.0.1:9093'] }]

scrape_configs:
  - job_name: machine
    dns_sd_configs:
      - { names: [border.zone.local, director.zone.local, worker.zone.local], refresh_interval: 15s }
    relabel_configs:
      - { source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:9100', target_label: __address__ }
      - { source_labels: [__address__], regex: '(.+):\d+', target_label: instance }

  - job_name: etcd
    dns_sd_configs: [{ names: [director.zone.local], refresh_interval: 15s }]
    relabel_configs:
      - { source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:2381', target_label: __address__ }
      - { source_labels: [__address__], regex: '(.+):\d+', target_label: instance }

  - job_name: discovery
    dns_sd_configs: [{ names: [director.zone.local], refresh_interval: 15s }]
    relabel_configs:
      - { source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:2391', target_label: __address__ }
      - { source_labels: [__address__], regex: '(.+):\d+', target_label: instance }

  - job_name: api-server
    scheme: https
    tls_config:
      ca_file: /etc/kubernetes/pki/ca.crt
      cert_file: /etc/zonewright/pki/monitor.crt
      key_file: /etc/zonewright/pki/monitor.key
    dns_sd_configs: [{ names: [director.zone.local], refresh_interval: 15s }]
    relabel_configs:
      - { source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:6443', target_label: __address__ }
      - { source_labels: [__address__], regex: '(.+):\d+', target_label: instance }

  - job_name: router
    static_configs: [{ targets: ['127.0.0.1:8405'] }]

  # Whether the router is up to date, and when the certificates of public names expire.
  - job_name: border-agent
    static_configs: [{ targets: ['127.0.0.1:9466'] }]

  # Metrics of the zone's Temporal worker.
  - job_name: zone-worker
    static_configs: [{ targets: ['127.0.0.1:9464'] }]

  # Instances of services that declare "monitoring_endpoints". The zone's Temporal worker serves the list of targets.
  - job_name: services
    http_sd_configs: [{ url: 'http://127.0.0.1:9467/', refresh_interval: 15s }]
    # Instance addresses come from Kubernetes, so certificates are not verified here. They are meant for the service's clients.
    tls_config: { insecure_skip_verify: true }

  - job_name: logs
    static_configs: [{ targets: ['127.0.0.1:9428'] }]

  - job_name: prometheus
    static_configs: [{ targets: ['127.0.0.1:9090', '127.0.0.1:9093'] }]
