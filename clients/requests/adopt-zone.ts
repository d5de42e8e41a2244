import { ClientError, EXIT } from '../../connections/errors.ts';
import { duration } from '../../domain/durations.ts';
import type { AdoptionPlan, Odd } from '../../domain/zone/operations/adopt.ts';
import { table } from '../terminal/output.ts';
import { findZone } from '../zones/find-zone.ts';
import { lookAtFoundZone } from '../zones/inspect.ts';
import { rulesText } from '../zones/watch.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';

/**
 * The adoption of a zone by a Temporal that knows nothing of it.
 *
 * @throws {ClientError} when there is no such zone, or it is destroyed
 */
export async function prepareAdoptZone(
  { context, temporal }: Sources,
  name: string,
  { remove = false }: { readonly remove?: boolean },
): Promise<OperationRequest<'AdoptZone'>> {
  const { zone, domain, environment, state } = await findZone(name, context);
  if (state === 'destroyed')
    throw new ClientError(EXIT.refused, `Cannot adopt zone "${domain}": it is destroyed`);
  const found = await lookAtFoundZone(await temporal(), { zone, environment, remove });
  return operationRequest({
    type: 'AdoptZone',
    id: `adopt-${zone}`,
    question: `Adopt ${domain}? What was at work there before changes nothing any more.`,
    plan: planText(found),
    document: { ...found },
    hash: found.hash,
    input: { zone, environment, bucket: context.store.bucket, remove },
    done: doneText,
  });
}

function planText(found: AdoptionPlan): string {
  const { zone, state, parts, lost, halfMade, missing, strays, removes, watch, schedules, hash } = found;
  return [
    `adopting ${zone}, which is ${state} and has ${parts} parts; plan ${hash.slice(0, 12)}`,
    ...odd('was at work, and changes nothing any more', lost),
    ...odd('half made', halfMade),
    ...odd('in the manifest, and gone', missing),
    ...straysText(strays, removes),
    watch === null ? 'nobody watched it' : `watched again: ${rulesText(watch)}`,
    ...schedules.map(
      ({ id, type, everyMs, paused }) =>
        `scheduled again: ${id} (${type} every ${duration(everyMs)}${paused ? ', paused' : ''})`,
    ),
    ...(found.unreadable ?? []).map((error) => `not scheduled again: ${error}`),
  ].join('\n');
}

const odd = (head: string, all: readonly Odd[]): string[] =>
  all.length === 0
    ? []
    : [
        table(
          [head, 'what to do'],
          all.map(({ what, remedy }) => [what, remedy]),
        ),
      ];

const straysText = (strays: AdoptionPlan['strays'], removes: boolean): string[] => {
  if (strays.length === 0) return [];
  const head = ['in no manifest', 'id', 'made by'];
  const rows = strays.map(({ kind, id, operation = 'unknown' }) => [kind, id, operation]);
  return [table(head, rows), removes ? 'these are removed' : 'these stay; --remove takes them away'];
};

const doneText = ({ zone, epoch, watched, schedules, removed, left }: ResultOf<'AdoptZone'>): string =>
  [
    `${zone} is adopted (epoch ${epoch})`,
    ...(watched ? ['watched'] : []),
    ...(schedules.length > 0 ? [`schedules made again: ${schedules.join(', ')}`] : []),
    ...(removed > 0 ? [`${removed} removed`] : []),
    ...(left.length > 0 ? [`still there: ${left.join(', ')}`] : []),
  ].join('; ');
