import { Context } from '@temporalio/activity';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { kinds } from '../../domain/resources/index.ts';
import { machineFolders } from '../../domain/zone/operations/destroy.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { LostZone } from '../../domain/zone/operations/wipe.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { mayChange } from '../cloud/mutation-guard.ts';
import { emptyFolders } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import { findLeftovers, leftOf, type AnyHandler, type Item, type Left, type Sweep } from './sweep-queries.ts';
import type { ActivitySettings } from '../settings.ts';

/** Machines and gateways take a while to go; what is still there then is reported. */
const REMOVAL_MS = 30_000;

export const leftoversMutations = (
  { s3 }: Pick<Clients, 's3'>,
  effects: Partial<ResourceHandlers>,
  { pollMs, bucket }: Pick<ActivitySettings, 'pollMs' | 'bucket'>,
) => ({
  /** Removes everything that an operation or a zone left behind, from the last made to the first; answers what stays. */
  'sweep.remove': asActivity('remove leftovers', (input: Sweep): Promise<readonly Left[]> =>
    removeAll(effects, input, pollMs),
  ),

  /** The same for a zone whose manifest is lost, until nothing bears its tags any more. */
  'zone.wiped': asActivity('wipe the zone', async ({ zone, environment }: LostZone): Promise<void> => {
    const scope = { zone, environment };
    // What its machines wrote bears no tags, and is known by their roles only: these go last, when nobody writes any more.
    mustBeGone(await removeAll(effects, { scope, kinds: kinds.filter((kind) => kind !== 'role') }, pollMs));
    const signal = Context.current().cancellationSignal;
    const roles = await findLeftovers(effects, { scope, kinds: ['role'] }, signal);
    const made = roles.map(({ kind, leftover: { ref, step = '' } }) => ({ kind, ref, step }));
    await mayChange('DeleteObject', manifestKey(zone));
    await emptyFolders(s3, bucket, machineFolders(zone, made), signal);
    mustBeGone(await removeAll(effects, { scope }, pollMs));
  }),
});

/** @throws {NotYet} naming some of what is left */
function mustBeGone(left: readonly Left[]): void {
  if (left.length === 0) return;
  const named = left
    .slice(0, 5)
    .map(({ kind, id, because }) => `${kind} ${id}${because ? ` (${because})` : ''}`);
  throw new NotYet(`${left.length} things are left: ${named.join(', ')}`, 1_000);
}

async function removeAll(
  effects: Partial<ResourceHandlers>,
  input: Sweep,
  pollMs: number,
): Promise<readonly Left[]> {
  const signal = Context.current().cancellationSignal;
  const end = Date.now() + REMOVAL_MS;
  let items = await findLeftovers(effects, input, signal);
  while (items.length > 0) {
    const problems = await removeOnce(effects, items, signal);
    items = await findLeftovers(effects, input, signal);
    if (Date.now() > end) return items.map((item) => leftOf(item, problems.get(item.leftover.id)));
    if (items.length > 0) await sleep(pollMs, undefined, { signal });
  }
  return [];
}

/** One pass in reverse order of dependence. What something else still blocks is left to the next pass. */
async function removeOnce(
  effects: Partial<ResourceHandlers>,
  items: readonly Item[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const problems = new Map<string, string>();
  for (const kind of kinds.toReversed()) {
    const effect = effects[kind] as AnyHandler | undefined;
    const ofKind = items.filter((item) => item.kind === kind);
    await pMap(
      ofKind,
      async ({ leftover }) => {
        try {
          await effect?.remove(leftover.ref, undefined, { signal });
        } catch (error) {
          const known = error instanceof ZonewrightError ? error : fromCloudError(`remove ${kind}`, error);
          if (!(known instanceof NotYet) && known?.type !== 'CloudRefused') throw error;
          problems.set(leftover.id, known.message);
        }
      },
      SOME_AT_ONCE,
    );
  }
  return problems;
}
