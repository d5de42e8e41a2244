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
  listOperations,
  summaryOf,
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

type Test = NonNullable<OperationFilter['matches']>;

export const zoneOfApplyId = (name: string): string | undefined => /^services-(zone\d\d)$/.exec(name)?.[1];

const isOpen = ({ endedAt }: OperationSummary): boolean => endedAt === undefined;

/**
 * Resolves an id that a user has given. `services-ZONE` selects the operation with exactly that id, or an apply that the same
 * actor started under another id. Only a read falls back to another actor's release. Any other id is returned unchanged.
 *
 * @throws {ClientError} if a control could reach an apply that the actor does not mean
 */
export async function resolveApplyId(
  client: Client,
  name: string,
  use: OperationUse,
  actor: string = currentUserIdentity(),
): Promise<string> {
  const zone = zoneOfApplyId(name);
  if (zone === undefined) return name;
  const applies = await findApplies(client, zone, actor);
  return use === 'read' ? selectForRead(name, applies) : selectForControl(name, applies);
}

/** The applies that `services-ZONE` can mean for one actor. Lists are sorted newest first. */
interface Applies {
  /** The latest operation with exactly that id. */
  readonly exact: OperationSummary | undefined;
  readonly isExactOwn: boolean;
  /** The actor's applies under other ids, unless `exact` takes precedence. */
  readonly own: readonly OperationSummary[];
  /** The releases of manifests that other actors have started. */
  readonly others: readonly OperationSummary[];
}

function selectForRead(name: string, { exact, isExactOwn, own, others }: Applies): string {
  if (exact && isExactOwn && isOpen(exact)) return name;
  if (own[0]) return select(name, own[0]);
  if (exact && (isExactOwn || isOpen(exact))) return name;
  const newest = others.find((one) => !exact || one.startedAt > exact.startedAt);
  return newest ? select(name, newest) : name;
}

/** The result names one run, because another actor can start an apply with the same workflow id at any moment. */
function selectForControl(name: string, { exact, isExactOwn, own, others }: Applies): string {
  if (exact && isOpen(exact)) {
    // A clean-up step sends its abort also after its own apply has ended.
    const rivals = isExactOwn ? own.filter(isOpen) : own;
    if (rivals.length > 0) throw unclear(name, 'you started an apply under another id', [exact, ...rivals]);
    return exact.operation;
  }
  const open = own.filter(isOpen);
  if (open.length > 1) throw unclear(name, 'several applies are open', open);
  if (open.length === 0 && others.some(isOpen))
    throw unclear(name, 'another actor started every open release', others.filter(isOpen));
  if (own[0]) return select(name, own[0]);
  if (exact === undefined) throw new UnknownOperation(name);
  return exact.operation;
}

function unclear(name: string, why: string, applies: readonly OperationSummary[]): ClientError {
  const choices = applies.map(
    ({ id, operation, actor = 'an unknown actor' }) =>
      `${id === name ? operation : id} (started by ${actor})`,
  );
  return new ClientError('refused', `Cannot tell which operation "${name}" means: ${why}`, {
    expectation: `one of ${choices.join(', ')}`,
  });
}

function select(name: string, { id, operation }: OperationSummary): string {
  printDeprecationWarning(`operation id "${name}": use "${id}"`);
  return operation;
}

async function findApplies(client: Client, zone: string, actor: string): Promise<Applies> {
  const name = `services-${zone}`;
  const found = await describeWorkflow(client, name).catch((error: unknown) => {
    if (error instanceof UnknownOperation) return undefined;
    throw error;
  });
  const exact = found && summaryOf(found);
  // A verified actor can differ from the name that the starter's client gave.
  const isOwn: Test = (one, memo) => one.actor === actor || intentIn(memo).actor === actor;
  const isExactOwn = exact !== undefined && isOwn(exact, found?.memo);
  const isRelease: Test = ({ id }) => id.startsWith(`${name}-`);
  // A script that uses `--queue` knows that the id varies, so queued applies are left out.
  const isConcurrent: Test = ({ id }, memo) =>
    id.startsWith(concurrentApplyId(zone, '')) && !intentIn(memo).isQueued;
  const rivalsExact: Test = (one, memo) => {
    if (exact === undefined) return true;
    if (!isExactOwn) return (one.endedAt ?? exact.startedAt) >= exact.startedAt;
    const isNewer = one.startedAt > exact.startedAt;
    return isConcurrent(one, memo) ? isNewer || isOpen(one) : isNewer && !isOpen(exact);
  };
  const list = (matches: Test): Promise<OperationSummary[]> =>
    listOperations(client, { zone, type: 'ApplyServices', all: true, limit: MAX_LISTED, matches });
  const listOwn = (): Promise<OperationSummary[]> =>
    list((...one) => (isRelease(...one) || isConcurrent(...one)) && isOwn(...one) && rivalsExact(...one));
  const listed = await listOwn();
  const hasOpenApply = listed.some(isOpen) || (isExactOwn && isOpen(exact));
  const own = hasOpenApply ? listed : await sleep(LIST_DELAY_MS).then(listOwn);
  const others = hasOpenApply ? [] : await list((...one) => isRelease(...one) && !isOwn(...one));
  return { exact, isExactOwn, own, others };
}
