# Alert rules for zonewright. Severity "page" needs action now; "ticket" needs action today.
groups:
  - name: zonewright
    rules:
      - alert: ZoneBackupTooOld
        expr: time() - zonewright_backup_proven_timestamp_seconds > 26 * 3600
        labels: { severity: page }
        annotations:
          summary: 'The newest proven backup of {{ $labels.zone }} is {{ $value | humanizeDuration }} old'
          do: 'zonewright etcd backups {{ $labels.zone }}; zonewright etcd backup {{ $labels.zone }}'

      - alert: ZoneBackupProblem
        expr: zonewright_backup_problems > 0
        labels: { severity: page }
        annotations:
          summary: 'The backups of {{ $labels.zone }} have an open problem'
          do: 'zonewright etcd backups {{ $labels.zone }}'

      # Renewal has failed, or the certificate is one that is not renewed automatically.
      - alert: CertificateExpiresSoon
        expr: >-
          zonewright_certificate_expiry_timestamp_seconds - time()
          and zonewright_certificate_warning_timestamp_seconds < time()
        labels: { severity: ticket }
        annotations:
          summary: 'A {{ $labels.kind }} certificate of {{ $labels.zone }} is close to its expiry'
          do: 'zonewright zone show {{ $labels.zone }}'

      - alert: CertificateExpiresThisWeek
        expr: >-
          zonewright_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          and zonewright_certificate_warning_timestamp_seconds < time()
        labels: { severity: page }
        annotations:
          summary: 'A {{ $labels.kind }} certificate of {{ $labels.zone }} expires within 7 days, or has expired'
          do: 'zonewright zone show {{ $labels.zone }}'

      - alert: CertificatesUnchecked
        expr: zonewright_certificates_unchecked > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'Some certificates of {{ $labels.zone }} cannot be read, so their expiry is unknown'
          do: 'zonewright zone show {{ $labels.zone }}'

      - alert: QuestionOpen
        expr: time() - zonewright_operation_question_timestamp_seconds > 3600
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.type }} {{ $labels.zone }} has been waiting for a decision for {{ $value | humanizeDuration }}'
          do: 'zonewright op list --state blocked; zonewright op explain ID'

      - alert: OperationStuck
        expr: >-
          zonewright_operations{state="blocked"} > 0
          unless on (type, zone) zonewright_operation_question_timestamp_seconds
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.type }} {{ $labels.zone }} has been waiting longer than expected'
          do: 'zonewright op list --state blocked; zonewright op explain ID'

      - alert: OperationFailed
        expr: sum by (type, outcome) (increase(zonewright_operations_ended_total{outcome=~"failed|timed out|terminated"}[1h])) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.type }} did not succeed within the last hour: {{ $labels.outcome }}'
          do: 'zonewright op list --all --type {{ $labels.type }}'

      # Operations that need this task queue make no progress, and cannot process an abort.
      - alert: QueueWithoutWorker
        expr: zonewright_task_queue_polled == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'No Temporal worker is polling task queue "{{ $labels.queue }}" {{ $labels.version }}'
          do: 'zonewright workers versions'

      # A bug in workflow code. The operation continues once a fix is deployed.
      - alert: OperationBroken
        expr: sum by (workflow_type) (increase(temporal_workflow_task_execution_failed[30m])) > 1
        labels: { severity: page }
        annotations:
          summary: 'Workflow tasks of {{ $labels.workflow_type }} are failing repeatedly'
          do: 'check the workflow history for WorkflowTaskFailed events'

      - alert: AwsThrottles
        expr: >-
          sum by (service, action) (rate(zonewright_aws_requests_total{outcome="throttled"}[15m]))
          > 0.1 * sum by (service, action) (rate(zonewright_aws_requests_total[15m]))
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'AWS is throttling {{ $labels.service }} {{ $labels.action }} requests'
          do: 'find other callers of this API in the account, or request a higher rate limit'

      # The other alerts cannot fire while these metrics are missing.
      - alert: ZonewrightUnseen
        expr: zonewright_collector_success == 0 or absent(zonewright_collector_success)
        for: 10m
        labels: { severity: page }
        annotations:
          summary: 'Zone metrics are missing: collector {{ $labels.collector }} is not reporting'
          do: 'zonewright doctor; check the log of "zonewright metrics serve"'
