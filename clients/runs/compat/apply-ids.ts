/**
 * Up to 0.4.0, every `service apply` had the id `services-ZONE`. An application's is now `services-ZONE-APPLICATION`, and a
 * services file's is `services-ZONE_SERVICE` if it starts beside another apply.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@temporalio/client';
import { printDeprecationWarning } from '../../../connections/deprecation.ts';
import { ClientError } from '../../../connections/errors.ts';
import { describeWorkflow, UnknownOperation } from '../../../planning/runs/describe.ts';
import {
  describeOperation,
  listOperations,
  type OperationFilter,
  type OperationSummary,
} from '../../../planning/runs/operations.ts';
import { concurrentApplyId, intentIn } from '../../../domain/operations/service-ids.ts';
import { currentUserIdentity } from '../actor.ts';

/** Temporal's list can lack a workflow that has just started. */
export const LIST_DELAY_MS = 1_000;
/** Temporal lists open workflows first, and then those that ended last. */
const MAX_LISTED = 200;

export type OperationUse = 'read' | 'control';

export const zoneOfApplyId = (name: string): string | undefined => /^services-(zone\d\d)$/.exec(name)?.[1];

const isOpen = ({ endedAt }: OperationSummary): boolean => endedAt === undefined;

/**
 * Resolves an id that a user has given. `services-ZONE` selects the open operation with exactly that id, or else the zone's
 * newest apply. An apply that found the id in use counts only for its own starter. Any other id is returned unchanged.
 *
 * @throws {ClientError} if a control could be meant for several open releases
 */
export async function resolveApplyId(
  client: Client,
  name: string,
  use: OperationUse,
  actor: string = currentUserIdentity(),
): Promise<string> {
  const zone = zoneOfApplyId(name);
  if (zone === undefined) return name;
  const exact = await describeOperation(client, name).catch((error: unknown) => {
    if (error instanceof UnknownOperation) return undefined;
    throw error;
  });
  const own = (await listOwnConcurrentApplies(client, zone, actor)).filter(
    (one) => isOpen(one) || !exact || one.startedAt > exact.startedAt,
  );
  if (exact && isOpen(exact)) {
    if (use === 'control')
      refuseSeveral(
        name,
        [exact, ...own].filter(isOpen).map(({ operation }) => operation),
      );
    const isOthers = async () => intentIn((await describeWorkflow(client, name)).memo).actor !== actor;
    return use === 'read' && own[0] && (await isOthers()) ? select(name, own[0]) : name;
  }
  const releases = [...own, ...(await listReleases(client, zone, `${name}-`))].toSorted(newestFirst);
  const [newest] = releases;
  if (newest === undefined || (exact && exact.startedAt > newest.startedAt && !own.includes(newest)))
    return name;
  if (use === 'control')
    refuseSeveral(
      name,
      releases.filter(isOpen).map(({ id }) => id),
    );
  return select(name, newest);
}

function refuseSeveral(name: string, open: readonly string[]): void {
  if (open.length > 1)
    throw new ClientError(
      'refused',
      `Cannot tell which operation "${name}" means: several applies are open`,
      { expectation: `one of ${open.join(', ')}` },
    );
}

function select(name: string, { id, operation }: OperationSummary): string {
  printDeprecationWarning(`operation id "${name}": use "${id}"`);
  return operation;
}

const newestFirst = (a: OperationSummary, b: OperationSummary): number =>
  b.startedAt.localeCompare(a.startedAt);

/** Newest first. A script that uses `--queue` knows that the id varies, so queued applies are left out. */
const listOwnConcurrentApplies = (client: Client, zone: string, actor: string): Promise<OperationSummary[]> =>
  listApplies(
    client,
    zone,
    concurrentApplyId(zone, ''),
    (memo) => intentIn(memo).actor === actor && !intentIn(memo).isQueued,
  );

async function listApplies(
  client: Client,
  zone: string,
  prefix: string,
  hasMemo?: OperationFilter['hasMemo'],
): Promise<OperationSummary[]> {
  const all = await listOperations(client, {
    zone,
    type: 'ApplyServices',
    all: true,
    limit: MAX_LISTED,
    hasMemo,
  });
  return all.filter(({ id }) => id.startsWith(prefix));
}

/** Newest first. */
async function listReleases(client: Client, zone: string, prefix: string): Promise<OperationSummary[]> {
  const list = () => listApplies(client, zone, prefix);
  const found = await list();
  return found.some(isOpen) ? found : sleep(LIST_DELAY_MS).then(list);
}
