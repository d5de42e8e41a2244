import { ClientError } from '../../connections/errors.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { scheduleText } from '../../domain/schedules.ts';
import type { AdoptionPlan, AdoptionProblem } from '../../domain/plans/zone/adopt.ts';
import { formatTable } from '../text/table.ts';
import { findZone } from '../zones/find-zone.ts';
import { queryAdoptionPlan } from '../zones/inspect.ts';
import { autoReplaceRulesText } from '../zones/watch.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/**
 * Plans the adoption of an existing zone by a Temporal namespace that has no state for it.
 *
 * @throws {ClientError} if the zone does not exist or is destroyed
 */
export async function prepare(
  { context, temporal }: RequestDependencies,
  { zone: name, remove = false }: ParsedShortInput<'AdoptZone'>,
): Promise<OperationRequest<'AdoptZone'>> {
  const { zone, domain, environment, state } = await findZone(name, context);
  if (state === 'destroyed')
    throw new ClientError('refused', `Cannot adopt zone "${domain}": it is destroyed`);
  const found = await queryAdoptionPlan(await temporal(), { zone, environment, remove });
  return {
    type: 'AdoptZone',
    id: `adopt-${zone}`,
    question: `Adopt ${domain}? Operations that were running on it can no longer change it.`,
    plan: planText(found),
    destroys: found.removes ? found.strays.map(({ kind, id }) => `${kind} ${id}`) : [],
    document: { ...found },
    hash: found.hash,
    input: { zone, environment, bucket: context.store.bucket, remove },
    done: doneText,
  };
}

function planText(found: AdoptionPlan): string {
  const { zone, state, parts, lost, halfMade, missing, strays, removes, watch, schedules, hash } = found;
  return [
    `adopting ${zone}, which is ${state} and has ${parts} resources; plan ${hash.slice(0, 12)}`,
    ...findingsTable('interrupted operation (can no longer change the zone)', lost),
    ...findingsTable('partly created', halfMade),
    ...findingsTable('in the zone manifest but missing in AWS', missing),
    ...straysText(strays, removes),
    watch === null
      ? 'no zone watch to restore: automatic machine replacement was off'
      : `watch to restore: ${autoReplaceRulesText(watch)}`,
    ...schedules.map((schedule) => `schedule to restore: ${scheduleText(schedule)}`),
    ...(found.unreadable ?? []).map((error) => `schedule that cannot be restored: ${error}`),
  ].join('\n');
}

const findingsTable = (head: string, all: readonly AdoptionProblem[]): string[] =>
  all.length === 0
    ? []
    : [
        formatTable(
          [head, 'what to do'],
          all.map(({ what, remedy }) => [what, remedy]),
        ),
      ];

const straysText = (strays: AdoptionPlan['strays'], removes: boolean): string[] => {
  if (strays.length === 0) return [];
  const head = ['not in the zone manifest', 'id', 'created by'];
  const rows = strays.map(({ kind, id, operation = 'unknown' }) => [kind, id, operation]);
  return [
    formatTable(head, rows),
    removes ? 'these resources will be deleted' : 'these resources will be kept; use --remove to delete them',
  ];
};

const doneText = ({ zone, epoch, watched, schedules, removed, left }: OperationResult<'AdoptZone'>): string =>
  [
    `${zone} is adopted (epoch ${epoch})`,
    ...(watched ? ['watch restored'] : []),
    ...(schedules.length > 0 ? [`schedules restored: ${schedules.join(', ')}`] : []),
    ...(removed > 0 ? [`${removed} removed`] : []),
    ...(left.length > 0 ? [`not removed: ${left.join(', ')}`] : []),
  ].join('; ');
