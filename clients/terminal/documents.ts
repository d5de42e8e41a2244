/**
 * What commands print with `--json`, by its `format`. The number rises when what a field means changes or one goes; new
 * fields come without notice. `docs/json.md` is written from here: `node schema/generate.ts`.
 */
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { WorkerVersion } from '../../connections/deployments.ts';
import type { Pass } from '../../domain/access.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { RetentionRecord } from '../../domain/etcd/retention-record.ts';
import type { StepView } from '../../domain/explain.ts';
import type { LogLine } from '../../domain/logs/logs.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import type { DnsRecord } from '../../domain/resources/dns-records.ts';
import type { ScheduleDetails, ScheduleSummary } from '../../domain/schedules.ts';
import type { CoreService } from '../../domain/services/spec/core.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import type { Converted } from '../../domain/services/spec/pki-catalog.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import type { SecretVersion } from '../../domain/services/state/secret-versions.ts';
import type { LayerHealth } from '../../domain/zone/state/health.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { DelegationSet, Naming } from '../../domain/zone/dns/delegation.ts';
import type { MachineRelease } from '../../domain/zone/state/releases.ts';
import type { Diagnosis } from '../doctor/doctor.ts';
import type { BakedImage } from '../images/catalog.ts';
import type { Notification } from '../notify/notification.ts';
import type { Explained } from '../operations/explain.ts';
import type { OperationSummary } from '../operations/operations.ts';
import type { OperationFailure } from '../operations/outcome.ts';
import type { OperationRecord } from '../operations/records.ts';
import type { MachinesSeen, ZoneOverview } from '../overview/zone.ts';
import type { Project } from '../project/create-project.ts';
import type { ServiceSummary } from '../services/summary.ts';
import type { SetupDocument } from '../setup/account.ts';
import type { WatchState } from '../zones/watch.ts';
import type { FailureReport } from './failure-report.ts';

export interface Documents extends AccountDocuments, CertificateDocuments {
  /** Instead of any other: why a command ended with another code than 0 before it had a result. */
  'error/1': { readonly error: FailureReport };
  /** `help`, `--help`, `--version`: the same words as without `--json`. */
  'text/1': { readonly text: string };

  /** Every command that starts or follows an operation: how it stands when the command ends. */
  'outcome/1': OutcomeDocument;
  /** The same, where a command starts several operations, one after the other. */
  'outcomes/1': { readonly operations: readonly unknown[] };
  /** `--plan`, `zone plan`, `service plan`: what would be done, in fields of its own for each type of operation. */
  'plan/1': object;
  /** The same, of several operations. */
  'plans/1': { readonly plans: readonly unknown[] };
  /** `--every`: the schedule that was made or changed. */
  'scheduled/1': { readonly schedule: string; readonly created: boolean; readonly everyMs: number };

  /** `op list` */
  'operations/1': { readonly operations: readonly Omit<OperationSummary, 'said'>[] };
  /** `op show`: its steps; `record` where they are from the zone store. */
  'operation/1': {
    readonly operation: Omit<OperationSummary, 'said'>;
    readonly steps: readonly StepView[];
    /** While it is open. */
    readonly explanation?: Explained['explanation'];
    /** Once it has ended: who decided what, and what came of it. */
    readonly decisions?: Explained['explanation']['decisions'];
    readonly result?: unknown;
    readonly error?: Pick<OperationFailure, 'message'> & Partial<OperationFailure>;
    readonly record?: OperationRecord;
  };
  /** `op explain` */
  'explanation/1': Explained;
  /** `op decide`, `approve`, `reject`, `retry`: the operation's answer to the decision. */
  'decision/1': {
    readonly operation: string;
    readonly question: string;
    readonly choice: string;
    readonly answer: string;
  };
  /** `op pause`, `resume`, `abort`: the operation's answer. */
  'control/1': { readonly operation: string; readonly control: string; readonly answer: string };

  /** `zone list` */
  'zones/1': {
    readonly zones: readonly (Pick<
      ZoneManifest,
      'zone' | 'domain' | 'state' | 'imageId' | 'createdAt' | 'updatedAt'
    > & {
      readonly parts: number;
      readonly operation: string | null;
      /** True where the names of the environment lead to it. */
      readonly promoted: boolean;
    })[];
  };
  /** `zone show`: how the zone is, and its manifest. */
  'zone/1': Omit<ZoneManifest, 'format'> & ZoneOverview;
  /** `zone health`: each layer needs those before it. */
  'health/1': {
    readonly zone: string;
    readonly healthy: boolean;
    readonly layers: readonly LayerHealth[];
    /** The release and capabilities of each machine; absent if AWS does not answer. */
    readonly releases?: readonly MachineRelease[];
    /** When the zone's certificates expire. An expired one makes `healthy` false. */
    readonly certificates: ZoneCertificates;
  };
  /** `zone watch`; the rules are absent once it has ended. */
  'watch/1': WatchState;
  /** `zone tunnel`, once it is open; it ends with the command. */
  'tunnel/1': { readonly zone: string; readonly node: string; readonly address: string };
  /** `zone ssh` and `zone tunnel` with a command: what came of that. */
  'ran/1': { readonly exitCode: number; readonly stdout: string; readonly stderr: string };
  /** `node list` */
  'machines/1': MachinesSeen & { readonly zone: string };
  /** `zone logs`, `service logs`, `node logs`: the oldest first. */
  'logs/1': { readonly zone: string; readonly lines: readonly LogLine[] };
  /** `service list` */
  'services/1': { readonly services: readonly ServiceSummary[] };
  /** `service core` */
  'core-services/1': { readonly zone: string; readonly services: readonly CoreService[] };
  /** `service show` */
  'service/1': RecordedService & {
    readonly zone: string;
    readonly service: string;
    /** Where it answers from outside the zone. */
    readonly urls: readonly string[];
    /** As they are at this moment; null when nobody in the zone answers. */
    readonly instances: readonly InstanceState[] | null;
  };
  /** `service history`: the oldest first. */
  'revisions/1': { readonly zone: string; readonly service: string; readonly revisions: readonly Revision[] };
  /** `secret list`: never values */
  'secrets/1': {
    readonly secrets: readonly {
      readonly name: string;
      /** The latest last. */
      readonly versions: readonly SecretVersion[];
      /** Services of active zones: `web of zone03`. */
      readonly usedBy: readonly string[];
    }[];
  };
  /** `secret set` */
  'set-secret/1': SecretVersion & { readonly name: string };
  /** `secret rm` */
  'removed-secret/1': { readonly name: string };
  /** `service routes` */
  'routes/1': DiscoveryState & { readonly zone: string };
  /** `etcd backups` */
  'backups/1': {
    readonly zone: string;
    readonly retention: RetentionRecord;
    readonly backups: readonly Backup[];
  };
  /** `etcd pin`, `etcd unpin` */
  'pinned-backup/1': { readonly zone: string; readonly backup: string; readonly pinned: boolean };

  /** `image list` */
  'images/1': { readonly images: readonly BakedImage[] };
  /** `image show` */
  'image/1': BakedImage & { readonly users: readonly string[] };
  /** `image rm`, `image gc`: ids of what should go, and of what went. */
  'removed-images/1': { readonly remove: readonly string[]; readonly removed: readonly string[] };

  /** `schedule list` */
  'schedules/1': { readonly schedules: readonly ScheduleSummary[] };
  /** `schedule show` */
  'schedule/1': ScheduleDetails;
  /** `schedule pause`, `schedule resume` */
  'held-schedule/1': { readonly id: string; readonly paused: boolean };
  /** `schedule rm` */
  'removed-schedule/1': { readonly id: string; readonly removed: true };

  /** `workers versions` */
  'versions/1': { readonly versions: readonly WorkerVersion[] };
  /** `workers promote` */
  'promoted/1': { readonly version: string };

  /** `init`: the files of the new project. */
  'project/1': Project;

  /** `context list` */
  'contexts/1': { readonly contexts: readonly { readonly name: string; readonly current: boolean }[] };
  /** `context use` */
  'used-context/1': { readonly name: string };
  /** `context show`: without credentials. */
  'context/1': Omit<ZonewrightContext, 'aws'> & {
    readonly aws: Omit<ZonewrightContext['aws'], 'credentials'>;
  };

  /** `sandbox up`, `sandbox status` */
  'sandbox/1': {
    readonly home: string;
    /** `partly` when some of its processes have died. */
    readonly state: 'down' | 'up' | 'partly';
    readonly sandbox?: object;
    readonly processes: readonly object[];
    readonly inventory?: unknown;
    readonly diskBytes: number;
  };
  /** `sandbox down` */
  'stopped-sandbox/1': { readonly stopped: boolean };
  /** `sandbox reset` */
  'removed-sandbox/1': { readonly removed: boolean };
  /** `start`: the zone that is there, or what came of its creation and of each command that was shown. */
  'start/1': {
    readonly zone: unknown;
    readonly results?: Readonly<Record<string, unknown>>;
    /** Requests that were sent meanwhile. */
    readonly load?: { readonly sent: number; readonly failed: number } | null;
  };
  /** `toolchain install` */
  'installed-tools/1': { readonly tools: readonly { readonly name: string; readonly path: string }[] };
  /** `toolchain status` */
  'tools/1': {
    readonly tools: readonly {
      readonly name: string;
      readonly version: string;
      readonly located?: { readonly path: string; readonly origin: string };
      readonly problem?: string;
    }[];
  };
  /** What `notify serve` tells: the body that a webhook is sent, and what a command reads from stdin. */
  'notification/1': Notification;
  /** `notify test`: who has it, and why others have not; exit code 1 where anybody has not. */
  'notified/1': { readonly receivers: readonly { readonly name: string; readonly error?: string }[] };
  /** `dashboard`, once it answers; it ends with the command. */
  'dashboard/1': { readonly url: string };
  /** `completion` */
  'completion/1': { readonly shell: string; readonly script: string };
}

export type Format = keyof Documents;
export type Document = { [F in Format]: { readonly format: F } & Documents[F] }[Format];

export type OutcomeDocument =
  /** What the operation returned; `operation` is null where there was nothing to do. */
  | { readonly operation: string | null; readonly state: 'done'; readonly result: unknown }
  | { readonly operation: string; readonly state: 'failed'; readonly error: OperationFailure }
  /** It goes on: the command was detached, or `--wait` ran out. */
  | { readonly operation: string; readonly state: 'running' };

// What commands print with `--json` that look at an AWS account or change it, as a part of `documents.ts`.

export interface AccountDocuments {
  /** `aws policy`: IAM policies by the host of workers that they are for. */
  'policies/1': { readonly policies: Readonly<Record<string, object>> };
  /** `aws setup`: what it changes or has changed in the account, and what was there before it. */
  'setup/1': SetupDocument;
  /** `aws setup --template`: for CloudFormation. */
  'template/1': { readonly template: object };
  /** `zone delegation`: what the domain above zones must say of them, by zone, and what it says today. */
  'delegations/1': {
    readonly delegationSet: DelegationSet;
    readonly zones: readonly (Pick<Naming, 'domain' | 'parent' | 'actual'> & {
      readonly record: DnsRecord;
    })[];
  };
  /** `doctor`: what an environment lacks, by the check that found it; exit code 3 where it lacks anything. */
  'diagnosis/1': Diagnosis;
}

// What commands print with `--json` that are about certificates, as a part of `documents.ts`.

export interface CertificateDocuments {
  /** `zone kubeconfig`: the file that the zone is in now, as whom and how long; `port` is that of `zone tunnel`. */
  'kubeconfig/1': Pick<Pass, 'person' | 'may' | 'expiresAt'> & {
    readonly zone: string;
    readonly file: string;
    readonly context: string;
    readonly port: number;
    /** At that port of this computer, unless the zone's file has an `api`. */
    readonly server: string;
  };
  /** `pki convert`: what becomes of each certificate and pair of keys. */
  'converted-catalog/1': { readonly converted: readonly Converted[] };
}
