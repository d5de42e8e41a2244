/** What people ask first of a zone: from its manifest, its store, EC2, and a worker inside it. Changes nothing. */
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import type { RetentionRecord } from '../../domain/etcd/retention-record.ts';
import type { Question } from '../../domain/explain.ts';
import type { ClusterState } from '../../domain/cluster.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { reachOf, type ZoneReach } from '../../domain/zone/layout/endpoints.ts';
import type { MachineRelease } from '../../domain/zone/state/releases.ts';
import { COMPONENT_VERSIONS } from '../../domain/zone/spec/versions.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { withTemporal } from '../../connections/session.ts';
import { backupsOf, retentionOf } from '../etcd/backups.ts';
import { listOperations, type OperationSummary } from '../operations/operations.ts';
import { readZoneCertificates } from '../zones/certificates.ts';
import { readEnvironment } from '../zones/environment.ts';
import { readZoneStateIn } from '../services/zone-state.ts';
import { diagnose, type Diagnosed } from './health.ts';
import { lookAtZone } from '../zones/inspect.ts';
import { machinesOf, machineStates, unseenMachines, withNodes, type MachineView } from '../zones/machines.ts';
import { machineReleases } from '../zones/releases.ts';
import { servicesOf, type ZoneService } from './services.ts';
import { readWatch } from '../zones/watch.ts';
import type { Watched } from '../../domain/zone/operations/watch.ts';
import { Looking, type Unseen } from './unseen.ts';

type BackupMark = Pick<Backup, 'backup' | 'state' | 'startedAt'>;

export interface AtWork extends Omit<OperationSummary, 'said'> {
  readonly question?: Question;
}

export interface MachinesSeen {
  readonly machines: readonly MachineView[];
  /** Who did not answer, and why: what they would have said is missing. */
  readonly unseen: readonly Unseen[];
}

export interface ZoneOverview extends MachinesSeen, Partial<Diagnosed> {
  readonly versions: { readonly kubernetes: string; readonly etcd?: string };
  /** The release and capabilities of each machine; absent if AWS does not answer. */
  readonly releases?: readonly MachineRelease[];
  /** When its certificates expire; absent unless the zone is active. */
  readonly certificates?: ZoneCertificates;
  readonly addresses: ZoneReach;
  /** Whether the names of the environment lead to it; absent where the store does not answer. */
  readonly promoted?: boolean;
  readonly services: readonly ZoneService[];
  /** The latest that is complete, and the latest that was proven; null where there is none. */
  readonly backups: { readonly last: BackupMark | null; readonly proven: BackupMark | null };
  /** By which rules backups are kept; absent where the store does not answer. */
  readonly retention?: RetentionRecord;
  /** Who replaces machines that are off; null where nobody does, absent where Temporal does not answer. */
  readonly watched?: Watched | null;
  /** What is at work in the zone, with what it asks. */
  readonly operations: readonly AtWork[];
}

/** More than this at once says nothing to anybody. */
const MOST_OPERATIONS = 100;

export async function lookOver(context: ZonewrightContext, manifest: ZoneManifest): Promise<ZoneOverview> {
  const looking = new Looking();
  const { zone, state, spec } = manifest;
  const [{ machines, cluster }, ground, stored, names, watched, operations = [], certificates] =
    await Promise.all([
      lookAtMachines(context, manifest, looking),
      looking.at('services', () =>
        withAws(context, (aws) => readZoneStateIn(aws, context.store.bucket, manifest)),
      ),
      looking.at('backups', () => Promise.all([backupsOf(context, zone), retentionOf(context, zone)])),
      looking.at('names', async () => ({
        promoted:
          (await withAws(context, (aws) => readEnvironment(aws, context.store.bucket)))?.promoted === zone,
      })),
      looking.at('its watch', () => withTemporal(({ client }) => readWatch(client, zone))),
      looking.at('operations', () =>
        withTemporal(({ client }) => listOperations(client, { zone, limit: MOST_OPERATIONS })),
      ),
      state === 'active' ? readZoneCertificates(context, manifest) : undefined,
    ]);
  // What an operation brings or takes at this moment need not be whole; the operation says what is wrong with it.
  const settled = machines.filter(
    ({ machine }) =>
      !operations.some(({ type, id }) => type.startsWith('Node') && id.endsWith(`-${machine}`)),
  );
  const releases = looking.unseen.some(({ what }) => what === 'EC2')
    ? undefined
    : await lookAtReleases(context, manifest, looking);
  const services = ground === undefined ? [] : servicesOf(ground, cluster?.nodes);
  const [backups, retention] = stored ?? [];
  return {
    ...(state === 'active' ? diagnose(settled, cluster, services, certificates) : {}),
    versions: { kubernetes: spec.kubernetes.version, etcd: COMPONENT_VERSIONS.etcd },
    ...(releases === undefined ? {} : { releases }),
    ...(certificates === undefined ? {} : { certificates }),
    addresses: reachOf(manifest),
    machines,
    services,
    ...names,
    backups: {
      last: markOf(backups?.find(({ snapshot }) => snapshot !== undefined)),
      proven: markOf(backups?.find(isProven)),
    },
    ...(retention === undefined ? {} : { retention }),
    ...(watched === undefined ? {} : { watched }),
    operations: operations.map(atWork),
    unseen: looking.unseen,
  };
}

export const lookAtReleases = (
  context: ZonewrightContext,
  manifest: ZoneManifest,
  looking: Looking,
): Promise<MachineRelease[] | undefined> =>
  looking.at('releases', () => withAws(context, (aws) => machineReleases(aws, manifest)));

/** Machines as EC2 has them, and their nodes as Kubernetes has them. */
export async function lookAtMachines(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  looking: Looking,
): Promise<{ readonly machines: readonly MachineView[]; readonly cluster: ClusterState | undefined }> {
  const listed = machinesOf(manifest);
  const [states, cluster] = await Promise.all([
    looking.at('EC2', () => withAws(context, (aws) => machineStates(aws, listed))),
    // In one that is being made or destroyed nobody could answer.
    manifest.state === 'active'
      ? looking.at('Kubernetes', () => withTemporal(({ client }) => lookAtZone(client, manifest.zone)))
      : undefined,
  ]);
  if (cluster?.nodesUnseen !== undefined) looking.note('Kubernetes', cluster.nodesUnseen);
  return { machines: withNodes(states ?? unseenMachines(listed), cluster?.nodes), cluster };
}

const atWork = ({ said, ...operation }: OperationSummary): AtWork => ({
  ...operation,
  ...(said?.question === undefined ? {} : { question: said.question }),
});

const markOf = (found: Backup | undefined): BackupMark | null =>
  found === undefined ? null : { backup: found.backup, state: found.state, startedAt: found.startedAt };
