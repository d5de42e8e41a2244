import { Context } from '@temporalio/activity';
import { setTimeout as sleep } from 'node:timers/promises';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { kinds } from '../../domain/resources/index.ts';
import { storePrefixesWrittenByMachines } from '../../domain/plans/zone/destroy.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneWithoutManifest } from '../../domain/plans/zone/wipe.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { deletePrefixes } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import {
  findLeftovers,
  toRemainingResource,
  type AnyResourceHandler,
  type SweepItem,
  type SweepInput,
} from './sweep-queries.ts';
import type { RemainingResource } from '../../domain/operations/environment.ts';
import type { ActivitySettings } from '../settings.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** How long cleanup keeps trying, since instances and gateways are slow to delete. What remains is then reported. */
const REMOVAL_MS = 30_000;

export const sweepMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  handlers: Partial<ResourceHandlers>,
  { pollMs, bucket }: Pick<ActivitySettings, 'pollMs' | 'bucket'>,
) => ({
  /** Deletes the leftovers of an operation or zone, in reverse dependency order. Returns those that remain. */
  'sweep.remove': asActivity('remove leftovers', (input: SweepInput): Promise<readonly RemainingResource[]> =>
    removeAll(handlers, input, pollMs),
  ),

  /** Deletes every resource that is tagged with a zone whose manifest is lost. Retries until none are left. */
  'zone.wiped': asActivity(
    'wipe the zone',
    async ({ zone, environment }: ZoneWithoutManifest): Promise<void> => {
      const scope = { zone, environment };
      // Delete the IAM roles last: the objects that machines wrote are untagged and can only be found by role id.
      mustBeGone(
        await removeAll(handlers, { scope, kinds: kinds.filter((kind) => kind !== 'role') }, pollMs),
      );
      const signal = Context.current().cancellationSignal;
      const roles = await findLeftovers(handlers, { scope, kinds: ['role'] }, signal);
      const entries = roles.map(({ kind, leftover: { ref, step = '' } }) => ({ kind, ref, step }));
      await assertMayMutate('DeleteObject', manifestKey(zone));
      await deletePrefixes(s3, bucket, storePrefixesWrittenByMachines(zone, entries), signal);
      mustBeGone(await removeAll(handlers, { scope }, pollMs));
    },
  ),
});

/** @throws {NotYet} listing some of the remaining resources */
function mustBeGone(left: readonly RemainingResource[]): void {
  if (left.length === 0) return;
  const named = left
    .slice(0, 5)
    .map(({ kind, id, because }) => `${kind} ${id}${because ? ` (${because})` : ''}`);
  throw new NotYet(`${left.length} resources remain: ${named.join(', ')}`, 1_000);
}

async function removeAll(
  handlers: Partial<ResourceHandlers>,
  input: SweepInput,
  pollMs: number,
): Promise<readonly RemainingResource[]> {
  const signal = Context.current().cancellationSignal;
  const end = Date.now() + REMOVAL_MS;
  let items = await findLeftovers(handlers, input, signal);
  while (items.length > 0) {
    const problems = await removeOnce(handlers, items, signal);
    items = await findLeftovers(handlers, input, signal);
    if (Date.now() > end)
      return items.map((item) => toRemainingResource(item, problems.get(item.leftover.id)));
    if (items.length > 0) await sleep(pollMs, undefined, { signal });
  }
  return [];
}

/** Runs one pass in reverse dependency order. Resources that are still blocked are left for the next pass. */
async function removeOnce(
  handlers: Partial<ResourceHandlers>,
  items: readonly SweepItem[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const problems = new Map<string, string>();
  for (const kind of kinds.toReversed()) {
    const handler = handlers[kind] as AnyResourceHandler | undefined;
    const ofKind = items.filter((item) => item.kind === kind);
    await mapWrites(
      ofKind,
      async ({ leftover }) => {
        try {
          await handler?.remove(leftover.ref, undefined, { signal });
        } catch (error) {
          const known = error instanceof ZonewrightError ? error : fromCloudError(`remove ${kind}`, error);
          if (!(known instanceof NotYet) && known?.type !== 'CloudRefused') throw error;
          problems.set(leftover.id, known.message);
        }
      },
      BOUNDED_CONCURRENCY,
    );
  }
  return problems;
}
