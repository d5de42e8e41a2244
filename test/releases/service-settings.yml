# The optional keys of a service, for the samples of a release.
orders:
  num_instances: 2
  monitoring_endpoints: [{ job_name: orders, type: dynamic, port: 9100, scheme: http }]
  public_endpoints: [{ name: orders, type: static, port: 9000, scheme: grpc }]
  router:
    connect_timeout_seconds: 2
    response_timeout_seconds: 30
    idle_timeout_seconds: 600
    max_header_kib: 128
    reuse_connections: false
  health: { type: tcp, port: 9000 }
  containers:
    - name: orders
      image: orders:1
      port: 9000
      host_port: 9000
      environment: { MODE: live }
      resources: { cpu: 100m, memory: 128Mi }
  strategy:
    batch: 1
    surge: 100%
    max_unavailable: 0
    canary: { instances: 1, traffic_percent: [5, 50], pause_seconds: 60 }
    gate: { query: 'max(up)', above: 0, prometheus: 'https://prometheus.example.com' }
    soak_seconds: 20
    error_threshold: 5
    synthetic_requests: false
    keep_old_instances: true
    on_failure: roll-back
