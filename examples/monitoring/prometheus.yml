# Prometheus configuration for zonewright. docs/operate/monitoring.md describes the metrics.
rule_files: [alerts.yml]
scrape_configs:
  # "zonewright metrics serve": one process per environment.
  - job_name: zonewright
    static_configs:
      - targets: [127.0.0.1:9465]
  # "zonewright worker --metrics ADDRESS:PORT": one target per Temporal worker process.
  - job_name: zonewright-workers
    static_configs:
      - targets: [127.0.0.1:9464]
