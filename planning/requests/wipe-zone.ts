import { withAws } from '../../connections/aws.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { assertZoneWipeable, type WipePlan } from '../../domain/plans/zone/wipe.ts';
import { formatTable } from '../text/table.ts';
import { deletedSchedulesText, tryListScheduleIds } from '../runs/zone-schedules.ts';
import { readEnvironmentRecord } from '../zones/environment.ts';
import { queryWipePlan } from '../zones/inspect.ts';
import { readZoneManifest } from '../zones/zone-manifests.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/**
 * Plans the deletion of all AWS resources that are tagged with a zone.
 *
 * @throws {ZonewrightError} `Conflict` if the zone still has a manifest that tracks its resources
 */
export async function prepare(
  sources: RequestDependencies,
  { zone }: ParsedShortInput<'WipeZone'>,
): Promise<OperationRequest<'WipeZone'>> {
  if (!/^zone\d\d$/.test(zone))
    throw new InvalidInput('the name of the zone', [
      { path: 'zone', value: zone, expected: 'the name of a zone, e.g. "zone03"' },
    ]);
  const { context, temporal } = sources;
  const { bucket } = context.store;
  const environment = context.environment.domain;
  await withAws(context, async (aws) =>
    assertZoneWipeable(
      zone,
      await readZoneManifest(aws, bucket, zone),
      await readEnvironmentRecord(aws, bucket),
    ),
  );
  const lost = { zone, environment };
  const found = await queryWipePlan(await temporal(), lost);
  const schedules = await tryListScheduleIds(sources, zone);
  const isEmpty = found.count === 0 && !schedules?.length;
  return {
    type: 'WipeZone',
    id: `wipe-${zone}`,
    question: `Remove the ${found.count} resources tagged with ${zone}?`,
    plan: [
      found.count === 0 ? `No resources are tagged with ${zone}` : planText(found),
      ...(isEmpty ? [] : [deletedSchedulesText(schedules)]),
    ].join('\n'),
    destroys: [`all ${found.count} AWS resources that are tagged with ${zone}, and the zone's schedules`],
    document: { zone, environment, ...found, schedules: schedules ?? null },
    hash: found.hash,
    input: { ...lost, bucket },
    ...(isEmpty ? { already: { zone, removed: 0 } } : {}),
    done: ({ removed }) => `${zone} is wiped: ${removed} removed, nothing is left in AWS`,
  };
}

function planText({ count, shown }: WipePlan): string {
  const rows = shown.map(({ kind, id, operation = 'unknown' }) => [kind, id, operation]);
  const more = count > shown.length ? [`and ${count - shown.length} more`] : [];
  return [formatTable(['kind', 'id', 'created by'], rows), ...more].join('\n');
}
