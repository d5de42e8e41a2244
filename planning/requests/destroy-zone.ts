import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { whyTrafficBlocksZoneDestroy } from '../../domain/environment.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { hashOfDestroyPlan, planDestroy } from '../../domain/plans/zone/destroy.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  whyDnsRecordsBlockDestroy,
  uncheckedDnsRecordsWarning,
  type LiveDnsRecords,
} from '../../domain/zone/dns/live-records.ts';
import { formatTable } from '../text/table.ts';
import { deletedSchedulesText, tryListScheduleIds } from '../runs/zone-schedules.ts';
import { findDnsNamesPointingAtZone, readEnvironmentRecord } from '../zones/environment.ts';
import { findZone } from '../zones/find-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import {
  tryListClusterResources,
  describeZoneDestructionImpact,
  zoneDestructionLines,
} from '../zones/destruction-impact.ts';
import { readZoneStateForManifest } from '../zones/zone-state.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';

/**
 * Plans the destruction of a zone.
 *
 * @throws {ClientError} if the zone does not exist, is already destroyed, or DNS records still point at it
 */
export async function prepare(
  sources: RequestDependencies,
  { zone: name }: ParsedShortInput<'DestroyZone'>,
): Promise<OperationRequest<'DestroyZone'>> {
  const { context } = sources;
  const manifest = await findZone(name, context);
  const { zone, domain, environment, state } = manifest;
  if (state === 'destroyed')
    throw new ClientError('refused', `Cannot destroy zone "${domain}": it is already destroyed`);
  const uncheckedNote = uncheckedDnsRecordsWarning(zone, await assertNoDnsPointsAtZone(context, manifest));
  const [services, inCluster, schedules] = await Promise.all([
    servicesIn(context, manifest),
    tryListClusterResources(sources, zone),
    tryListScheduleIds(sources, zone),
  ]);
  const layers = zoneDeletionBatches(manifest);
  const parts = layers.flat();
  const hash = hashOfDestroyPlan(manifest);
  return {
    type: 'DestroyZone',
    id: `destroy-${zone}`,
    question: `Destroy zone ${domain} and its ${parts.length} resources?`,
    plan: [
      formatDeletionTable(layers),
      deletedSchedulesText(schedules),
      ...describeZoneDestructionImpact(manifest, services, inCluster),
      ...(uncheckedNote === undefined ? [] : [uncheckedNote]),
    ].join('\n'),
    destroys: zoneDestructionLines(manifest, services, inCluster),
    document: { zone, hash, layers, services, inCluster: inCluster ?? null, schedules: schedules ?? null },
    hash,
    input: { zone, environment, bucket: context.store.bucket },
    done: ({ removed, left }) =>
      `${domain} is destroyed (${removed} resources); ${left === undefined ? 'nothing is left' : `resources created by the zone's Kubernetes cluster remain in the account: ${left}`}`,
  };
}

/** Lists a zone's service names. Never rejects: a zone with a damaged services record must still be destroyable. */
const servicesIn = (context: ZonewrightContext, manifest: ZoneManifest): Promise<string[]> =>
  withAws(context, (aws) => readZoneStateForManifest(aws, context.store.bucket, manifest)).then(
    ({ recorded }) => Object.keys(recorded).toSorted(),
    (error: Error) => [`unknown (${error.message})`],
  );

interface ResourceToDelete {
  readonly step: string;
  readonly kind: string;
  /** The resource's id, or the word `begun` if its creation started but no id was recorded. */
  readonly id: string;
}

/** The resources to delete with a zone, in layers. Each layer is deleted before the next starts. */
export const zoneDeletionBatches = (manifest: ZoneManifest): readonly (readonly ResourceToDelete[])[] =>
  planDestroy(manifest).map((layer) =>
    layer.map(({ step, kind, ref }) => ({ step, kind, id: ref?.id ?? 'begun' })),
  );

export const formatDeletionTable = (layers: readonly (readonly ResourceToDelete[])[]): string =>
  formatTable(
    ['step', 'kind', 'id'],
    layers.flat().map(({ step, kind, id }) => [step, kind, id]),
  );

/** Throws if DNS records still point at the zone: the next owner of its IP addresses would get their traffic. */
async function assertNoDnsPointsAtZone(
  context: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<LiveDnsRecords> {
  const { zone, domain } = manifest;
  const [record, dnsRecords] = await withAws(context, (aws) =>
    Promise.all([
      readEnvironmentRecord(aws, context.store.bucket),
      findDnsNamesPointingAtZone(aws, context, manifest),
    ]),
  );
  const refuse = (why: string, expectation: string) =>
    new ClientError('refused', `Cannot destroy zone "${domain}": ${why}`, { expectation });
  const why = whyTrafficBlocksZoneDestroy(zone, record);
  if (why !== undefined)
    throw refuse(
      why,
      hasPublicDomain(manifest.spec)
        ? `another zone to be promoted first, or "zonewright zone promote ${zone} --withdraw"`
        : 'those records to be changed or deleted first',
    );
  const records = whyDnsRecordsBlockDestroy(dnsRecords);
  if (records !== undefined) throw refuse(records, 'these DNS records to be changed or deleted first');
  return dnsRecords;
}
