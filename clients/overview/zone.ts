/** Builds a zone's overview from its manifest, the zone store, EC2 and its Temporal worker. Read-only. */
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
  /** The sources that did not respond, with the reasons. Their data is missing from the result. */
  readonly unseen: readonly Unseen[];
}

export interface ZoneOverview extends MachinesSeen, Partial<Diagnosed> {
  readonly versions: { readonly kubernetes: string; readonly etcd?: string };
  /** The release and capabilities of each machine; absent if AWS does not respond. */
  readonly releases?: readonly MachineRelease[];
  /** When its certificates expire; absent unless the zone is active. */
  readonly certificates?: ZoneCertificates;
  readonly addresses: ZoneReach;
  /** Whether the environment's DNS records point at this zone; absent if the zone store does not respond. */
  readonly promoted?: boolean;
  readonly services: readonly ZoneService[];
  /** The newest complete backup and the newest proven backup; each is null if there is none. */
  readonly backups: { readonly last: BackupMark | null; readonly proven: BackupMark | null };
  /** The backup retention rules; absent if the zone store does not respond. */
  readonly retention?: RetentionRecord;
  /** The watch that replaces failed machines; null if the zone is not watched, absent if Temporal does not respond. */
  readonly watched?: Watched | null;
  /** The zone's open operations, each with its pending question. */
  readonly operations: readonly AtWork[];
}

/** A longer list would not be useful in an overview. */
const MAX_OPERATIONS = 100;

export async function lookOver(context: ZonewrightContext, manifest: ZoneManifest): Promise<ZoneOverview> {
  const reader = new Looking();
  const { zone, state, spec } = manifest;
  const [{ machines, cluster }, zoneState, stored, names, watched, operations = [], certificates] =
    await Promise.all([
      lookAtMachines(context, manifest, reader),
      reader.at('services', () =>
        withAws(context, (aws) => readZoneStateIn(aws, context.store.bucket, manifest)),
      ),
      reader.at('backups', () => Promise.all([backupsOf(context, zone), retentionOf(context, zone)])),
      reader.at('names', async () => ({
        promoted:
          (await withAws(context, (aws) => readEnvironment(aws, context.store.bucket)))?.promoted === zone,
      })),
      reader.at('its watch', () => withTemporal(({ client }) => readWatch(client, zone))),
      reader.at('operations', () =>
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
    : await lookAtReleases(context, manifest, reader);
  const services = zoneState === undefined ? [] : servicesOf(zoneState, cluster?.nodes);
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
    operations: operations.map(toOpenOperation),
    unseen: reader.unseen,
  };
}

export const lookAtReleases = (
  context: ZonewrightContext,
  manifest: ZoneManifest,
  reader: Looking,
): Promise<MachineRelease[] | undefined> =>
  reader.at('releases', () => withAws(context, (aws) => machineReleases(aws, manifest)));

/** Reads the machines' state from EC2, and their nodes' status from Kubernetes. */
export async function lookAtMachines(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  reader: Looking,
): Promise<{ readonly machines: readonly MachineView[]; readonly cluster: ClusterState | undefined }> {
  const listed = machinesOf(manifest);
  const [states, cluster] = await Promise.all([
    reader.at('EC2', () => withAws(context, (aws) => machineStates(aws, listed))),
    // A zone that is being created or destroyed may have no Temporal worker to respond.
    manifest.state === 'active'
      ? reader.at('Kubernetes', () => withTemporal(({ client }) => lookAtZone(client, manifest.zone)))
      : undefined,
  ]);
  if (cluster?.nodesUnseen !== undefined) reader.note('Kubernetes', cluster.nodesUnseen);
  return { machines: withNodes(states ?? unseenMachines(listed), cluster?.nodes), cluster };
}

const toOpenOperation = ({ said: status, ...operation }: OperationSummary): AtWork => ({
  ...operation,
  ...(status?.question === undefined ? {} : { question: status.question }),
});

const markOf = (found: Backup | undefined): BackupMark | null =>
  found === undefined ? null : { backup: found.backup, state: found.state, startedAt: found.startedAt };
