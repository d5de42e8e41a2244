/**
 * The documents that commands print with `--json`, keyed by `format`. The version number increases when a field is removed
 * or changes its meaning; fields may be added at any time. `node schema/generate.ts` generates `docs/reference/json.md` from this file.
 */
import type { PayloadKeySettings } from '../../domain/payload-encryption.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { Login } from '../../domain/access.ts';
import type { WorkerVersion } from '../../connections/deployments.ts';
import type { UserAccessCertificates } from '../../domain/access.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { SnapshotSummary, UnreadableObjects } from '../../domain/objects/opened-snapshot.ts';
import type { ShownRetention } from '../../domain/etcd/retention-record.ts';
import type { RollPlan } from '../../domain/node-roll/plan.ts';
import type { StepView } from '../../domain/explain.ts';
import type { AuditEvent } from '../../domain/logs/audit-events.ts';
import type { LogLine } from '../../domain/logs/logs.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import type { DnsRecord } from '../../domain/resources/dns-records.ts';
import type { Cadence, ScheduleDetails, ScheduleSummary } from '../../domain/schedules.ts';
import type { CoreService } from '../../domain/services/spec/core.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import type { ConvertedCertificate } from '../../domain/services/spec/pki-catalog.ts';
import type { ServiceLeftovers } from '../../domain/services/state/leftovers.ts';
import type { RecordedService, ServiceVersion } from '../../domain/services/state/record.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import type { SecretVersion } from '../../domain/services/state/secret-versions.ts';
import type { ClusterComponentHealth } from '../../domain/zone/state/health.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { DelegationSet, DelegationStatus } from '../../domain/zone/dns/delegation.ts';
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import type { DoctorReport } from '../doctor/doctor.ts';
import type { DrillSummary } from '../etcd/drills.ts';
import type { AcknowledgedProblem } from '../etcd/pins.ts';
import type { ImportedBackup } from '../etcd/import.ts';
import type { ListedCopy, ReplicaCoverage } from '../etcd/replica.ts';
import type { BakedImage } from '../../planning/images/catalog.ts';
import type { IssuedEntry } from '../pki-catalog/issue.ts';
import type { Notification } from '../notify/notification.ts';
import type { OperationStatusWithSource } from '../runs/explain.ts';
import type { OperationSummary } from '../../planning/runs/operations.ts';
import type { OperationFailure } from '../../planning/runs/outcome.ts';
import type { OperationRecord } from '../runs/records.ts';
import type { MachinesOverview, ZoneOverview } from '../overview/zone.ts';
import type { Project } from '../project/create-project.ts';
import type { SelfTestReport } from '../../domain/self-test/report.ts';
import type { ServiceSummary } from '../services/summary.ts';
import type { TemporalSetup } from '../setup/temporal.ts';
import type { AccountSetupReport } from '../setup/account.ts';
import type { ValidatedFile } from '../validate/validate.ts';
import type { ZoneKeys } from '../zones/keys.ts';
import type { AutoReplaceState } from '../../planning/zones/watch.ts';
import type { FailureReport } from './failure-report.ts';
import type { DownloadedBackup } from '../etcd/download.ts';
import type { RestoredCluster } from '../../domain/kubeadm/cluster-restore.ts';
import type { AttachResult } from '../etcd/attach.ts';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import type { UpResult, Remaining } from '../../domain/control-plane/results.ts';
import type { BackupProblem } from '../../domain/etcd/problems.ts';

export interface Documents {
  /** Any command that fails before it has a result. */
  'error/1': { readonly error: FailureReport };
  /** `help`, `--help`, `--version`: the same text as without `--json`. */
  'text/1': { readonly text: string };

  /** Any command that starts or follows an operation: the operation's status when the command exits. */
  'outcome/1': OutcomeDocument;
  /** `node roll --plan` */
  'node-roll-plan/1': RollPlan;
  /** `node roll --abort`: `cordoned` lists the nodes that stay cordoned, each with the reason. */
  'node-roll-abort/1': { readonly ended: boolean; readonly cordoned: readonly string[] };
  /** A command that runs several operations in sequence: one `outcome/1` for each. */
  'outcomes/1': { readonly operations: readonly unknown[] };
  /** `--plan`, `zone plan`, `service plan`: the plan. Its fields depend on the type of operation. */
  'plan/1': object;
  /** `--plan` for a command that runs several operations: one plan for each. */
  'plans/1': { readonly plans: readonly unknown[] };
  /** `--every`, `--cron`: the schedule that was created or updated. */
  'scheduled/1': { readonly schedule: string; readonly created: boolean } & Cadence;

  /** `op list`: the operations that match the filters. */
  'operations/1': { readonly operations: readonly Omit<OperationSummary, 'said'>[] };
  /** `op show`: the operation and its steps. `record` is present if the steps were read from the zone store. */
  'operation/1': {
    readonly operation: Omit<OperationSummary, 'said'>;
    readonly steps: readonly StepView[];
    /** Present while the operation is open. */
    readonly explanation?: OperationStatusWithSource['explanation'];
    /** Present once the operation has ended, like `result` and `error`. */
    readonly decisions?: OperationStatusWithSource['explanation']['decisions'];
    readonly result?: unknown;
    readonly error?: Pick<OperationFailure, 'message'> & Partial<OperationFailure>;
    readonly record?: OperationRecord;
  };
  /** `op explain`: what the operation is doing or waiting for, and what the user can do. */
  'explanation/1': OperationStatusWithSource;
  /** `op decide`, `approve`, `reject`, `retry`: the decision and the operation's response. */
  'decision/1': {
    readonly operation: string;
    readonly question: string;
    readonly choice: string;
    readonly answer: string;
  };
  /** `op pause`, `resume`, `abort`: the operation's response. */
  'control/1': { readonly operation: string; readonly control: string; readonly answer: string };

  /** `zone list`: a summary of each of the environment's zones. */
  'zones/1': {
    readonly zones: readonly (Pick<
      ZoneManifest,
      'zone' | 'domain' | 'state' | 'imageId' | 'createdAt' | 'updatedAt'
    > & {
      readonly parts: number;
      readonly operation: string | null;
      /** Set for the temporary zone of a recovery drill: the zone that it is a copy of. */
      readonly drillOf?: string;
      /** Whether the environment's DNS records point at this zone. */
      readonly promoted: boolean;
    })[];
    /** The attached clusters; absent if there are none. */
    readonly attached?: readonly AttachedCluster[];
  };
  /** `zone show`: the zone's manifest and current status. */
  'zone/1': Omit<ZoneManifest, 'format'> & ZoneOverview;
  /** `pki list`: the CAs, keys and certificates of a zone. */
  'pki/1': ZoneKeys;
  /** `zone health`: the health of each layer of the zone, from etcd to the routers. Each depends on those before it. */
  'health/1': {
    readonly zone: string;
    readonly healthy: boolean;
    readonly layers: readonly ClusterComponentHealth[];
    /** The zonewright release and capabilities of each machine; absent if AWS does not respond. */
    readonly releases?: readonly MachineZonewrightVersion[];
    /** When the zone's certificates expire. An expired one makes `healthy` false. */
    readonly certificates: ZoneCertificates;
    /** What kept or terminated operations have left of services. Each also has a warning. */
    readonly leftovers: readonly ServiceLeftovers[];
    /** Missing, paused or overdue backups. Warnings change neither `healthy` nor the exit code. */
    readonly warnings: readonly string[];
    /** Protections that are off, and software that is due for an update. */
    readonly notes: readonly string[];
  };
  /** `zone watch`: the settings for automatic machine replacement, which are absent after `--end`. */
  'watch/1': AutoReplaceState;
  /** `zone tunnel`: printed when the tunnel is open. The tunnel closes when the command exits. */
  'tunnel/1': { readonly zone: string; readonly node: string; readonly address: string };
  /** `zone ssh`, `zone tunnel` and `etcd open` with a command: that command's exit code and output. */
  'ran/1': { readonly exitCode: number; readonly stdout: string; readonly stderr: string };
  /** `zone cp`: what was copied. `direction` is `upload` for a copy to the machine. */
  'copied/1': {
    readonly zone: string;
    readonly node: string;
    readonly direction: 'upload' | 'download';
    readonly sources: readonly string[];
    readonly destination: string;
  };
  /** `node list`: the zone's machines and their status. */
  'machines/1': MachinesOverview & { readonly zone: string };
  /** `zone logs`, `service logs`, `node logs`: the log lines, oldest first. */
  'logs/1': { readonly zone: string; readonly lines: readonly LogLine[] };
  /** `node console`: the lines of a machine's console output, oldest first. */
  'console/1': {
    readonly zone: string;
    readonly node: string;
    readonly instanceId: string;
    readonly lines: readonly string[];
  };
  /** `zone audit`: Kubernetes' audit events with all their fields, oldest first. */
  'audit-log/1': { readonly zone: string; readonly events: readonly AuditEvent[] };
  /** `service list`: a summary of each deployed service. */
  'services/1': { readonly services: readonly ServiceSummary[] };
  /** `service core`: the zone's built-in systemd units, described as services. */
  'core-services/1': { readonly zone: string; readonly services: readonly CoreService[] };
  /** `service show`: the service's recorded definition, URLs and instances. */
  'service/1': Omit<RecordedService, 'committed'> & {
    /** The version of a roll that is open, or was kept or terminated. `spec` and `version` are the committed ones. */
    readonly attempted?: ServiceVersion;
    /** What a kept or terminated operation has left, with the command that ends it. At most one entry. */
    readonly leftovers: readonly ServiceLeftovers[];
    readonly zone: string;
    readonly service: string;
    /** The service's URLs outside the zone. */
    readonly urls: readonly string[];
    /** Live status of the instances; null if the zone's Temporal worker is not responding. */
    readonly instances: readonly InstanceState[] | null;
  };
  /** `service history`: the service's revisions, oldest first. */
  'revisions/1': { readonly zone: string; readonly service: string; readonly revisions: readonly Revision[] };
  /** `secret list`: the stored secrets, without their values. */
  'secrets/1': {
    readonly secrets: readonly {
      readonly name: string;
      /** The secret's versions, oldest first. */
      readonly versions: readonly SecretVersion[];
      /** The services in active zones that use the secret, e.g. `web of zone03`. */
      readonly usedBy: readonly string[];
    }[];
  };
  /** `secret set`: the name of the secret and the version that was stored. */
  'set-secret/1': SecretVersion & { readonly name: string };
  /** `secret rm`: the name of the secret that was deleted. */
  'removed-secret/1': { readonly name: string };
  /** `service routes`: the zone's registered service instances and the state of its routers. */
  'routes/1': DiscoveryState & { readonly zone: string };
  /** `etcd backups`: the zone's etcd backups and its retention rules. */
  'backups/1': {
    readonly zone: string;
    readonly retention: ShownRetention;
    /** The latest recovery drill and, if that did not pass, the latest one that did. */
    readonly drills: readonly DrillSummary[];
    readonly backups: readonly Backup[];
    /** The problems that are neither cured nor acknowledged. */
    readonly problems: readonly BackupProblem[];
    readonly warnings: readonly string[];
    /** Present if the context has a replica. */
    readonly replica?: ReplicaCoverage;
  };
  /** `etcd backups --replica`: the copies of the zone's backups in the replica, newest first. */
  'replica-backups/1': {
    readonly zone: string;
    readonly bucket: string;
    readonly copies: readonly ListedCopy[];
  };
  /** `etcd open`: what a snapshot holds, and what could not be read. */
  'snapshot/1': SnapshotSummary & { readonly unreadable: readonly UnreadableObjects[] };
  /** `etcd open --export`: the manifests, what was left out or changed, and what could not be read. */
  'exported-namespace/1': {
    readonly namespace: string;
    readonly yaml: string;
    readonly notes: readonly string[];
    readonly unreadable: readonly UnreadableObjects[];
  };
  /** `etcd import`: the imported backup, and the documents that were put back. */
  'imported-backup/1': ImportedBackup;
  /** `etcd download`: the backup, and the file that has its plain snapshot. */
  'downloaded-backup/1': DownloadedBackup;
  /** `etcd restore --whole-cluster`: what was restored and lost, and what the user must do next. */
  'restored-cluster/1': RestoredCluster;
  /** `etcd attach`: the cluster's record in the zone store. */
  'attached-cluster/1': AttachResult & { readonly cronJob?: string };
  /** `etcd detach`: the cluster, and the ids of its deleted schedules. */
  'detached-cluster/1': { readonly name: string; readonly deletedSchedules: readonly string[] };
  /** `etcd pin`, `etcd unpin`: the backup, and whether it is now pinned (exempt from deletion). */
  'pinned-backup/1': { readonly zone: string; readonly backup: string; readonly pinned: boolean };
  /** `etcd acknowledge`: the backup that is kept for the problem, and the backup that `latest` stands for now. */
  'acknowledged-problem/1': AcknowledgedProblem;

  /** `image list`: the machine images (AMIs) that zonewright has built. */
  'images/1': { readonly images: readonly BakedImage[] };
  /** `image show`: one machine image (AMI); `users` lists what still uses it. */
  'image/1': BakedImage & { readonly users: readonly string[] };
  /** `image rm`, `image gc`: the ids of the images selected for deletion (`remove`) and of those deleted (`removed`). */
  'removed-images/1': { readonly remove: readonly string[]; readonly removed: readonly string[] };

  /** `schedule list`: a summary of each Temporal schedule that starts operations. */
  'schedules/1': { readonly schedules: readonly ScheduleSummary[] };
  /** `schedule show`: the details of one Temporal schedule. */
  'schedule/1': ScheduleDetails;
  /** `schedule pause`, `schedule resume`: the schedule's id, and whether it is now paused. */
  'held-schedule/1': { readonly id: string; readonly paused: boolean };
  /** `schedule rm`: the id of the schedule that was deleted. */
  'removed-schedule/1': { readonly id: string; readonly removed: true };

  /** `workers versions`: the deployed versions of the Temporal workers that run workflow code. */
  'versions/1': { readonly versions: readonly WorkerVersion[] };
  /** `workers promote`: the Temporal worker version on which new operations now start. */
  'promoted/1': { readonly version: string };
  /** `temporal setup`: what was registered in Temporal. */
  'temporal-setup/1': TemporalSetup;
  /** `temporal ui`: printed when the server is listening. The server stops when the command exits. */
  'temporal-ui/1': { readonly url: string };

  /** `init`: the files of the new project. */
  'project/1': Project;
  /** `validate`: the result for each file, in the order of the arguments. `valid` is true if none has an error. */
  'validation/1': { readonly valid: boolean; readonly files: readonly ValidatedFile[] };

  /** `context list`: the names of the context files, and which one the CLI currently uses. */
  'contexts/1': { readonly contexts: readonly { readonly name: string; readonly current: boolean }[] };
  /** `context use`: the name of the context file that the CLI uses from now on. */
  'used-context/1': { readonly name: string };
  /** `context login`: the user's AWS identity, name in the environment and permissions. */
  'login/1': Login;
  /** `context show`: the context, without credentials. */
  'context/1': Omit<ZonewrightContext, 'aws'> & {
    readonly aws: Omit<ZonewrightContext['aws'], 'credentials'>;
  };

  /** `sandbox up`, `sandbox status`: the state of the local sandbox and its processes. */
  'sandbox/1': {
    readonly home: string;
    /** The sandbox's state: `partly` if some of its processes have died. */
    readonly state: 'down' | 'up' | 'partly';
    readonly sandbox?: object;
    readonly processes: readonly object[];
    readonly inventory?: unknown;
    readonly diskBytes: number;
  };
  /** `sandbox down`: whether the command stopped a sandbox. */
  'stopped-sandbox/1': { readonly stopped: boolean };
  /** `sandbox reset`: whether the command deleted the sandbox's files. */
  'removed-sandbox/1': { readonly removed: boolean };
  /** `start`: the existing zone, or the results of creating it and of each later demo command. */
  'start/1': {
    readonly zone: unknown;
    readonly results?: Readonly<Record<string, unknown>>;
    /** The requests that the demo sent to the service, except during its bad release. */
    readonly load?: { readonly sent: number; readonly failed: number } | null;
    /** The requests during the release that fails on purpose. */
    readonly badReleaseLoad?: { readonly sent: number; readonly failed: number } | null;
  };
  /** `toolchain install`: the name and path of each installed third-party tool. */
  'installed-tools/1': { readonly tools: readonly { readonly name: string; readonly path: string }[] };
  /** `toolchain status`: each third-party tool, with its version and where it was found. */
  'tools/1': {
    readonly tools: readonly {
      readonly name: string;
      readonly version: string;
      readonly located?: { readonly path: string; readonly origin: string };
      readonly problem?: string;
    }[];
  };
  /** `notify serve`: the body of a webhook request, and the stdin of a command receiver. */
  'notification/1': Notification;
  /** `notify test`: each receiver, with an error if delivery failed. Any failure makes the exit code 1. */
  'notified/1': { readonly receivers: readonly { readonly name: string; readonly error?: string }[] };
  /** `dashboard`: printed when the server is listening. The server stops when the command exits. */
  'dashboard/1': { readonly url: string };
  /** `serve`: printed when operations can run. The servers stop when the command exits. */
  'serve/1': { readonly context: string; readonly healthUrl: string };
  /** `control-plane up`, `status`, `update`, `upgrade`: the state of the control plane. */
  'control-plane/1': UpResult;
  /** A `control-plane` command with `--plan`: the lines of its plan. */
  'control-plane-plan/1': { readonly plan: readonly string[] };
  /** `control-plane down`: what remains in the account, in the order in which it can be deleted. */
  'remains/1': { readonly remains: readonly Remaining[] };
  /** `codec-server`: printed when the server is listening. The server stops when the command exits. */
  'codec-server/1': { readonly url: string };
  /** `payload-key`: the new key's entry for `payloadEncryption.keys` in a context. It holds no secret. */
  'payload-key/1': { readonly key: PayloadKeySettings };
  /** `completion`: the completion script for the given shell. */
  'completion/1': { readonly shell: string; readonly script: string };
  /** `aws issuer`: the issuer of service account tokens. */
  'issuer/1': {
    /** The issuer's URL. */
    readonly issuer: string;
    /** The ARN of the IAM identity provider. */
    readonly providerArn: string;
    /** A role's trust policy, with the placeholders NAMESPACE and NAME for the service account. */
    readonly trustPolicy: object;
  };
  /** `aws policy`: IAM policies by worker role. */
  'policies/1': { readonly policies: Readonly<Record<string, object>> };
  /** `aws setup`: the planned or applied changes, and the resources that already existed. */
  'setup/1': AccountSetupReport;
  /** `aws setup --template`: the CloudFormation template. */
  'template/1': { readonly template: object };
  /** `zone delegation`: for each zone, the NS record that its parent domain needs and the current name servers. */
  'delegations/1': {
    readonly delegationSet: DelegationSet;
    readonly zones: readonly (Pick<DelegationStatus, 'domain' | 'parent' | 'actual'> & {
      readonly record: DnsRecord;
    })[];
  };
  /** `doctor`: what the environment is missing, by check. The exit code is 3 if anything is missing. */
  'diagnosis/1': DoctorReport & {
    /** Why a failure of the installed control plane would not be repaired or reported. */
    readonly warnings?: readonly string[];
  };
  /** `aws self-test`: the report, which is safe to publish. The exit code is 1 unless it passed. */
  'self-test/1': SelfTestReport;
  /** `aws self-test --plan`: the temporary zone, the deadline, and the plan as it is printed. */
  'self-test-plan/1': { readonly zone: string; readonly expiresAt: string; readonly text: string };
  /** `aws self-test --wipe`: the self-test's zone, or null if there was nothing to wipe. */
  'wiped-self-test/1': { readonly zone: string | null };

  /** `zone kubeconfig`: the file that was written, its user and its expiry. `port` is the local port of `zone tunnel`. */
  'kubeconfig/1': Pick<UserAccessCertificates, 'person' | 'may' | 'expiresAt'> & {
    readonly zone: string;
    readonly file: string;
    readonly context: string;
    readonly port: number;
    /** The API server's URL: `port` on localhost, unless the zone file has an `api` section. */
    readonly server: string;
  };
  /** `pki convert`: how each certificate and key pair is converted. */
  'converted-catalog/1': { readonly converted: readonly ConvertedCertificate[] };
  /** `pki issue`: each CA, certificate and key pair of the catalogs. `written` is false with `--plan`. */
  'issued-catalog/1': {
    readonly out: string;
    readonly written: boolean;
    readonly entries: readonly IssuedEntry[];
  };
}

export type JsonDocumentFormat = keyof Documents;
export type Document = {
  [F in JsonDocumentFormat]: { readonly format: F } & Documents[F];
}[JsonDocumentFormat];

export type OutcomeDocument =
  /** The operation's result. `operation` is null if there was nothing to do. */
  | { readonly operation: string | null; readonly state: 'done'; readonly result: unknown }
  | { readonly operation: string; readonly state: 'failed'; readonly error: OperationFailure }
  /** The operation is still running: the command used `--detach`, or `--wait` expired. */
  | { readonly operation: string; readonly state: 'running' };
