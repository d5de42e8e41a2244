/** Builds a zone's overview from its manifest, the zone store, EC2 and its Temporal worker. Read-only. */
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { shownRetention, type ShownRetention } from '../../domain/etcd/retention-record.ts';
import type { OperationQuestion } from '../../domain/explain.ts';
import type { ClusterState } from '../../domain/cluster.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { zoneEndpoints, type ZoneEndpoints } from '../../domain/zone/layout/endpoints.ts';
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import { COMPONENT_VERSIONS } from '../../domain/zone/spec/versions.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { withTemporal } from '../../connections/session.ts';
import { assessZoneBackups } from '../../planning/etcd/backups.ts';
import { listOperations, type OperationSummary } from '../../planning/runs/operations.ts';
import { readZoneCertificates } from '../zones/certificates.ts';
import { readEnvironmentRecord } from '../../planning/zones/environment.ts';
import { readZoneStateForManifest } from '../../planning/zones/zone-state.ts';
import { diagnoseZone, type ZoneDiagnosis } from './health.ts';
import { queryClusterState } from '../../planning/zones/inspect.ts';
import {
  listZoneMachines,
  describeMachineStates,
  withUnknownMachineState,
  withKubernetesNodeStatus,
  type MachineView,
} from '../../planning/zones/machines.ts';
import { findZoneReleases } from '../../planning/zones/releases.ts';
import { summarizeServices, type ZoneService } from './services.ts';
import { readZoneWatchStatus } from '../../planning/zones/watch.ts';
import type { ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import { BestEffortReader, type UnavailableSource } from './partial-reader.ts';
import { scalingPoolsOf, type ScalingPool } from '../../domain/plans/zone/scaling.ts';
import { poolMembers } from '../../domain/zone/layout/pools.ts';
import type { AutoscalingStatus } from '../../domain/autoscaling/watch.ts';
import { listAutoscalingStatuses } from '../../planning/zones/autoscaling.ts';
import { hasScalingPool } from '../../domain/zone/spec/pool-size.ts';
import type { BackupProblem } from '../../domain/etcd/problems.ts';

type BackupMark = Pick<Backup, 'backup' | 'state' | 'startedAt'>;

export interface OpenOperation extends Omit<OperationSummary, 'said'> {
  readonly question?: OperationQuestion;
}

export interface MachinesOverview {
  readonly machines: readonly MachineView[];
  /** The data sources (such as EC2) that did not respond, with the reasons. Their data is missing from the result. */
  readonly unseen: readonly UnavailableSource[];
}

export interface ZoneOverview extends MachinesOverview, Partial<ZoneDiagnosis> {
  readonly versions: { readonly kubernetes: string; readonly etcd?: string };
  /** The zonewright release and agents of each machine; absent if AWS does not respond. */
  readonly releases?: readonly MachineZonewrightVersion[];
  /** When the zone's certificates expire; absent unless the zone is active. */
  readonly certificates?: ZoneCertificates;
  readonly addresses: ZoneEndpoints;
  /** The size and bounds of each pool that scales; absent if no pool does. */
  readonly scalingPools?: readonly ScalingPool[];
  /** Whether the environment's DNS records point at this zone; absent if the zone store does not respond. */
  readonly promoted?: boolean;
  readonly services: readonly ZoneService[];
  /** The newest complete backup, and the newest backup that passed a test restore; each is null if there is none. */
  readonly backups: { readonly last: BackupMark | null; readonly proven: BackupMark | null };
  /** The backup retention rules; absent if the zone store does not respond. */
  readonly retention?: ShownRetention;
  /** The problems of the backups that are neither cured nor acknowledged; absent if there are none. */
  readonly backupProblems?: readonly BackupProblem[];
  /**
   * Status of the ZoneWatch workflow, which replaces failed machines. It is null if the zone is not watched, and absent
   * if Temporal does not respond.
   */
  readonly watched?: ZoneWatchStatus | null;
  /** Status of the PoolWatch workflow; absent unless it runs. */
  readonly autoscaling?: AutoscalingStatus;
  /** The zone's open operations, each with its pending question. */
  readonly operations: readonly OpenOperation[];
}

/** The maximum number of open operations that a zone's overview lists. */
const MAX_OPERATIONS = 100;

export async function readZoneOverview(
  context: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<ZoneOverview> {
  const reader = new BestEffortReader();
  const { zone, state, spec } = manifest;
  const [{ machines, cluster }, zoneState, stored, names, watched, operations = [], certificates] =
    await Promise.all([
      readMachines(context, manifest, reader),
      reader.query('services', () =>
        withAws(context, (aws) => readZoneStateForManifest(aws, context.store.bucket, manifest)),
      ),
      reader.query('backups', () => assessZoneBackups(context, manifest)),
      reader.query('names', async () => ({
        promoted:
          (await withAws(context, (aws) => readEnvironmentRecord(aws, context.store.bucket)))?.promoted ===
          zone,
      })),
      reader.query('its watch', () => withTemporal(({ client }) => readZoneWatchStatus(client, zone))),
      reader.query('operations', () =>
        withTemporal(({ client }) => listOperations(client, { zone, limit: MAX_OPERATIONS })),
      ),
      state === 'active' ? readZoneCertificates(context, manifest) : undefined,
    ]);
  // Ignore machines that an operation is adding or removing. That operation reports their problems.
  const settled = machines.filter(
    ({ machine }) =>
      !operations.some(({ type, id }) => type.startsWith('Node') && id.endsWith(`-${machine}`)),
  );
  const releases = reader.unseen.some(({ what }) => what === 'EC2')
    ? undefined
    : await tryListMachineSoftwareVersions(context, manifest, reader);
  const services = zoneState === undefined ? [] : summarizeServices(zoneState, cluster?.nodes);
  const statuses = hasScalingPool(spec)
    ? await reader.query('autoscaling', () => withTemporal(({ client }) => listAutoscalingStatuses(client)))
    : undefined;
  const autoscaling = statuses?.find((one) => one.zone === zone);
  const { backups, record, problems: backupProblems = [] } = stored ?? {};
  return {
    ...(state === 'active' ? diagnoseZone(settled, cluster, services, certificates) : {}),
    versions: { kubernetes: spec.kubernetes.version, etcd: COMPONENT_VERSIONS.etcd },
    ...(releases === undefined ? {} : { releases }),
    ...(certificates === undefined ? {} : { certificates }),
    addresses: zoneEndpoints(manifest),
    ...(hasScalingPool(spec) && { scalingPools: scalingPoolsOf(spec, poolMembers(manifest)) }),
    machines,
    services,
    ...names,
    backups: {
      last: markOf(backups?.find(({ snapshot }) => snapshot !== undefined)),
      proven: markOf(backups?.find(isProven)),
    },
    ...(record && { retention: shownRetention(record) }),
    ...(backupProblems.length > 0 && { backupProblems }),
    ...(watched === undefined ? {} : { watched }),
    ...(autoscaling && { autoscaling }),
    operations: operations.map(toOpenOperation),
    unseen: reader.unseen,
  };
}

export const tryListMachineSoftwareVersions = (
  context: ZonewrightContext,
  manifest: ZoneManifest,
  reader: BestEffortReader,
): Promise<readonly MachineZonewrightVersion[] | undefined> =>
  reader.query('releases', () =>
    withAws(context, async (aws) => (await findZoneReleases(aws, manifest)).machines),
  );

/** Reads the machines' state from EC2, and their nodes' status from Kubernetes. */
export async function readMachines(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  reader: BestEffortReader,
): Promise<{ readonly machines: readonly MachineView[]; readonly cluster: ClusterState | undefined }> {
  const listed = listZoneMachines(manifest);
  const [states, cluster] = await Promise.all([
    reader.query('EC2', () => withAws(context, (aws) => describeMachineStates(aws, listed))),
    // A zone that is being created or destroyed may have no Temporal worker to respond.
    manifest.state === 'active'
      ? reader.query('Kubernetes', () =>
          withTemporal(({ client }) => queryClusterState(client, manifest.zone)),
        )
      : undefined,
  ]);
  if (cluster?.nodesUnseen !== undefined) reader.markUnavailable('Kubernetes', cluster.nodesUnseen);
  return {
    machines: withKubernetesNodeStatus(states ?? withUnknownMachineState(listed), cluster?.nodes),
    cluster,
  };
}

const toOpenOperation = ({ said: status, ...operation }: OperationSummary): OpenOperation => ({
  ...operation,
  ...(status?.question === undefined ? {} : { question: status.question }),
});

const markOf = (found: Backup | undefined): BackupMark | null =>
  found === undefined ? null : { backup: found.backup, state: found.state, startedAt: found.startedAt };
