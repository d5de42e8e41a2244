# Alert rules for a zone. Severity "page" needs action now; "ticket" needs action today.
groups:
  - name: zone
    rules:
      - alert: MachineSilent
        expr: up{job="machine"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} is not responding'
          do: 'zonewright node list {{ $externalLabels.zone }}'

      - alert: ServerSilent
        expr: up{job!="machine", service=""} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.job }} at {{ $labels.instance }} is not responding'
          do: 'zonewright zone show {{ $externalLabels.zone }}'

      - alert: InstanceSilent
        expr: up{service!=""} == 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'Cannot scrape metrics from {{ $labels.instance }}'
          do: 'zonewright service logs {{ $externalLabels.zone }} {{ $labels.service }}'

      - alert: UnitFails
        expr: node_systemd_unit_state{state="failed"} == 1 or changes(node_systemd_unit_start_time_seconds[15m]) > 3
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.name }} has failed or keeps restarting on {{ $labels.instance }}'
          do: 'zonewright node logs {{ $externalLabels.zone }} {{ $labels.instance }} --unit {{ $labels.name }}'

      - alert: EtcdWithoutLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.job }} on {{ $labels.instance }} has no leader and cannot accept writes'
          do: 'zonewright node list {{ $externalLabels.zone }}'

      - alert: EtcdFull
        expr: etcd_mvcc_db_total_size_in_bytes > 0.8 * etcd_server_quota_backend_bytes
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'The {{ $labels.job }} database on {{ $labels.instance }} has grown to {{ $value | humanize1024 }}B; it will refuse writes when it reaches its quota'
          do: 'zonewright etcd defrag {{ $externalLabels.zone }}'

      - alert: ServiceOverfull
        expr: zonewright_service_overfull == 1
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.service }} stores more than 64 MB in the discovery etcd and has lost write access'
          do: 'zonewright zone show {{ $externalLabels.zone }}; see docs/services/containers.md for how to restore write access'

      - alert: DiskFull
        expr: node_filesystem_avail_bytes{fstype!~"tmpfs|overlay|squashfs"} < 0.1 * node_filesystem_size_bytes
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} is almost full'
          do: 'zonewright zone ssh {{ $externalLabels.zone }} {{ $labels.instance }}'

      # The backends of Ingresses end with a digest. The others hold pods on standby, and get no requests.
      - alert: ServiceAway
        expr: haproxy_backend_active_servers{proxy=~"service_.*|ingress_.*_[0-9a-f]+"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'No instance behind {{ $labels.proxy }} is responding'
          do: 'zonewright service routes {{ $externalLabels.zone }}'

      # The router keeps its last configuration: new instances get no requests, and removed ones still do.
      - alert: RouterBehind
        expr: time() - zonewright_router_current_timestamp_seconds > 60
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'The router has not applied changes from service discovery for {{ $value | humanizeDuration }}'
          do: 'zonewright service routes {{ $externalLabels.zone }}; zonewright node logs {{ $externalLabels.zone }} border-0 --unit zonewright-border-agent'

      # Every certificate is renewed after two thirds of its lifetime, however short that is.
      - alert: CertificateLate
        expr: time() - zonewright_certificate_late_timestamp_seconds > 0
        labels: { severity: ticket }
        annotations:
          summary: 'Renewal of {{ $labels.certificate }} on {{ $labels.instance }} is overdue'
          do: 'zonewright node logs {{ $externalLabels.zone }} {{ $labels.instance }} --unit zonewright-join'

      # The director keeps a gigabyte of events, and uploads them once it can.
      - alert: AuditLogBehind
        expr: time() - zonewright_audit_log_uploaded_timestamp_seconds > 600
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has not uploaded its audit log for {{ $value | humanizeDuration }}'
          do: 'zonewright node logs {{ $externalLabels.zone }} {{ $labels.instance }} --unit zonewright-audit-log'

      - alert: LogsForgotten
        expr: sum(vl_data_size_bytes) > 0.9 * sum(vl_max_disk_space_usage_bytes)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'Logs use {{ $value | humanize1024 }}B, close to the limit; the oldest may be deleted before they are 30 days old'
          do: 'zonewright zone logs {{ $externalLabels.zone }} --since 1m shows which programs log the most'

      - alert: LogsRefused
        expr: vl_storage_is_read_only == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: 'The border disk is full; machines buffer their logs until there is space'
          do: 'zonewright zone ssh {{ $externalLabels.zone }}'
