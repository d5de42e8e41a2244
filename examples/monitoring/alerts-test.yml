# promtool test rules alerts-test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  # Both zones have a proven backup at time 0. Only zone04 gets another, after 20 hours.
  - name: only the zone with an outdated backup alerts
    interval: 1h
    input_series:
      - series: zonewright_backup_proven_timestamp_seconds{zone="zone03"}
        values: 0x30
      - series: zonewright_backup_proven_timestamp_seconds{zone="zone04"}
        values: 0x19 72000x10
    alert_rule_test:
      - { alertname: ZoneBackupTooOld, eval_time: 25h }
      - alertname: ZoneBackupTooOld
        eval_time: 27h
        exp_alerts:
          - exp_labels: { zone: zone03, severity: page }
            exp_annotations:
              summary: The newest proven backup of zone03 is 1d 3h 0m 0s old
              do: zonewright etcd backups zone03; zonewright etcd backup zone03

  - name: a backup problem alerts until it is cured or acknowledged
    interval: 1m
    input_series:
      - series: zonewright_backup_problems{zone="zone03"}
        values: 1x5 0x5
    alert_rule_test:
      - alertname: ZoneBackupProblem
        eval_time: 3m
        exp_alerts:
          - exp_labels: { zone: zone03, severity: page }
            exp_annotations:
              summary: The backups of zone03 have an open problem
              do: zonewright etcd backups zone03
      - { alertname: ZoneBackupProblem, eval_time: 9m }

  # The machine's warning begins after 1 hour and its last week after 3 hours. The proxy's certificate is short-lived but on time.
  - name: a certificate that is not renewed, one that is, and one that cannot be read
    interval: 1m
    input_series:
      - series: zonewright_certificate_expiry_timestamp_seconds{zone="zone03",kind="machine"}
        values: 615600x300
      - series: zonewright_certificate_warning_timestamp_seconds{zone="zone03",kind="machine"}
        values: 3600x300
      - series: zonewright_certificate_expiry_timestamp_seconds{zone="zone03",kind="zone-proxy"}
        values: 518400x300
      - series: zonewright_certificate_warning_timestamp_seconds{zone="zone03",kind="zone-proxy"}
        values: 432000x300
      - series: zonewright_certificates_unchecked{zone="zone04"}
        values: 1x300
    alert_rule_test:
      - { alertname: CertificateExpiresSoon, eval_time: 59m }
      - alertname: CertificateExpiresSoon
        eval_time: 2h
        exp_alerts:
          - exp_labels: { zone: zone03, kind: machine, severity: ticket }
            exp_annotations:
              summary: A machine certificate of zone03 is close to its expiry
              do: zonewright zone show zone03
      - { alertname: CertificateExpiresThisWeek, eval_time: 2h }
      - alertname: CertificateExpiresThisWeek
        eval_time: 4h
        exp_alerts:
          - exp_labels: { zone: zone03, kind: machine, severity: page }
            exp_annotations:
              summary: A machine certificate of zone03 expires within 7 days, or has expired
              do: zonewright zone show zone03
      - { alertname: CertificatesUnchecked, eval_time: 59m }
      - alertname: CertificatesUnchecked
        eval_time: 61m
        exp_alerts:
          - exp_labels: { zone: zone04, severity: ticket }
            exp_annotations:
              summary: Some certificates of zone04 cannot be read, so their expiry is unknown
              do: zonewright zone show zone04

  - name: a long wait counts as stuck, but an open question does not
    interval: 1m
    input_series:
      - series: zonewright_operations{type="NodeJoin",zone="zone03",state="blocked"}
        values: 1x90
      - series: zonewright_operation_question_timestamp_seconds{type="NodeJoin",zone="zone03"}
        values: 0x90
      - series: zonewright_operations{type="NodeRemove",zone="zone04",state="blocked"}
        values: 1x20 _x70
    alert_rule_test:
      - alertname: OperationStuck
        eval_time: 16m
        exp_alerts:
          - exp_labels: { type: NodeRemove, zone: zone04, state: blocked, severity: ticket }
            exp_annotations:
              summary: NodeRemove zone04 has been waiting longer than expected
              do: zonewright op list --state blocked; zonewright op explain ID
      - { alertname: OperationStuck, eval_time: 40m }
      - { alertname: QuestionOpen, eval_time: 59m }
      - alertname: QuestionOpen
        eval_time: 61m
        exp_alerts:
          - exp_labels: { type: NodeJoin, zone: zone03, severity: ticket }
            exp_annotations:
              summary: NodeJoin zone03 has been waiting for a decision for 1h 1m 0s
              do: zonewright op list --state blocked; zonewright op explain ID

  - name: a task queue loses its workers and recovers; an operation fails
    interval: 1m
    input_series:
      - series: zonewright_task_queue_polled{queue="zonewright-aws"}
        values: 1x5 0x10 1x10
      - series: zonewright_operations_ended_total{type="EtcdBackupRestore",outcome="failed"}
        values: 0x5 1x20
    alert_rule_test:
      - { alertname: QueueWithoutWorker, eval_time: 8m }
      - alertname: QueueWithoutWorker
        eval_time: 12m
        exp_alerts:
          - exp_labels: { queue: zonewright-aws, severity: page }
            exp_annotations:
              summary: 'No Temporal worker is polling task queue "zonewright-aws" '
              do: zonewright workers versions
      - { alertname: QueueWithoutWorker, eval_time: 20m }
      - { alertname: OperationFailed, eval_time: 5m }
      - alertname: OperationFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: { type: EtcdBackupRestore, outcome: failed, severity: ticket }
            exp_annotations:
              summary: 'EtcdBackupRestore did not succeed within the last hour: failed'
              do: zonewright op list --all --type EtcdBackupRestore

  - name: AWS throttling, failing workflow tasks and missing metrics
    interval: 1m
    input_series:
      - series: zonewright_aws_requests_total{service="EC2",action="RunInstances",outcome="ok"}
        values: 0+8x60
      - series: zonewright_aws_requests_total{service="EC2",action="RunInstances",outcome="throttled"}
        values: 0+2x60
      - series: zonewright_aws_requests_total{service="EC2",action="CreateVpc",outcome="ok"}
        values: 0+8x60
      - series: temporal_workflow_task_execution_failed{workflow_type="NodeJoin",failure_reason="WorkflowError"}
        values: 0+1x60
    alert_rule_test:
      - alertname: AwsThrottles
        eval_time: 40m
        exp_alerts:
          - exp_labels: { service: EC2, action: RunInstances, severity: ticket }
            exp_annotations:
              summary: AWS is throttling EC2 RunInstances requests
              do: find other callers of this API in the account, or request a higher rate limit
      - alertname: OperationBroken
        eval_time: 20m
        exp_alerts:
          - exp_labels: { workflow_type: NodeJoin, severity: page }
            exp_annotations:
              summary: Workflow tasks of NodeJoin are failing repeatedly
              do: check the workflow history for WorkflowTaskFailed events
      - { alertname: ZonewrightUnseen, eval_time: 5m }
      - alertname: ZonewrightUnseen
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: 'Zone metrics are missing: collector  is not reporting'
              do: zonewright doctor; check the log of "zonewright metrics serve"
