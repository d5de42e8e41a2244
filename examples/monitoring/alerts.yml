# What zonewright promises, as alerts. Severity "page": somebody has to act now; "ticket": today.
groups:
  - name: zonewright
    rules:
      - alert: ZoneBackupTooOld
        expr: time() - zonewright_backup_proven_timestamp_seconds > 26 * 3600
        labels: { severity: page }
        annotations:
          summary: 'What was written in {{ $labels.zone }} in the last {{ $value | humanizeDuration }} would be lost with it'
          do: 'zonewright etcd backups {{ $labels.zone }}; zonewright etcd backup {{ $labels.zone }}'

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
          summary: '{{ $labels.type }} {{ $labels.zone }} has been asking a person for {{ $value | humanizeDuration }}'
          do: 'zonewright op list --state blocked; zonewright op explain ID'

      - alert: OperationStuck
        expr: >-
          zonewright_operations{state="blocked"} > 0
          unless on (type, zone) zonewright_operation_question_timestamp_seconds
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.type }} {{ $labels.zone }} waits for longer than it should'
          do: 'zonewright op list --state blocked; zonewright op explain ID'

      - alert: OperationFailed
        expr: sum by (type, outcome) (increase(zonewright_operations_ended_total{outcome=~"failed|timed out|terminated"}[1h])) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.type }} has ended within the last hour: {{ $labels.outcome }}'
          do: 'zonewright op list --all --type {{ $labels.type }}'

      # Nothing that waits there goes on, and no abort is heard.
      - alert: QueueWithoutWorker
        expr: zonewright_task_queue_polled == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'No worker takes up what comes to "{{ $labels.queue }}" {{ $labels.version }}'
          do: 'zonewright workers versions'

      # A fault in the code of a workflow: it goes on once mended code is deployed.
      - alert: OperationBroken
        expr: sum by (workflow_type) (increase(temporal_workflow_task_execution_failed[30m])) > 1
        labels: { severity: page }
        annotations:
          summary: 'The code of {{ $labels.workflow_type }} fails again and again'
          do: 'look for WorkflowTaskFailed in its history'

      - alert: AwsThrottles
        expr: >-
          sum by (service, action) (rate(zonewright_aws_requests_total{outcome="throttled"}[15m]))
          > 0.1 * sum by (service, action) (rate(zonewright_aws_requests_total[15m]))
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'AWS refuses {{ $labels.service }} {{ $labels.action }} since there are too many'
          do: 'see who else asks it in this account, or have the rate raised'

      # Without them none of the others would fire.
      - alert: ZonewrightUnseen
        expr: zonewright_collector_success == 0 or absent(zonewright_collector_success)
        for: 10m
        labels: { severity: page }
        annotations:
          summary: 'Nobody knows how zones are: {{ $labels.collector }} cannot be read'
          do: 'zonewright doctor; the log of "zonewright metrics serve" says why'
