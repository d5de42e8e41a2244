import type { Drain, Drained } from '../../activities/node/drain-mutations.ts';
import { blockedKey, blockedText, type Blocked } from '../../domain/zone/kubernetes/drain.ts';
import type { RemovePlan } from '../../domain/zone/operations/remove.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { declined } from '../runtime/questions.ts';
import { isAlive } from './machine.ts';
import { askWhetherItGoes } from './terminate-fallback.ts';

type Known = Pick<Drained, 'ready' | 'blocked'>;
type DrainedNode = RemovePlan & Known & { readonly uid: string };
type Order = Omit<Drain, 'known'>;

/** `dead`: its machine went off meanwhile, and its pods will not end by themselves. `left`: they shall end with it. */
export type Emptied = 'empty' | 'dead' | 'left';

/** What has just been asked to go is looked at once more before a person is bothered, milliseconds. */
const ONCE_MORE_MS = 10_000;

/**
 * Lets everything leave a node that must, and says all the time which pod is kept by what. At the deadline a person
 * decides, unless all that is left is within the time that it was promised.
 */
export async function drainNode(
  operation: Operation,
  plan: DrainedNode,
  deadlineMs: number,
): Promise<Emptied> {
  const { node = '', instanceId, uid, machine, zone } = plan;
  let order: Order = {
    node,
    instanceId,
    uid,
    operation: operation.id,
    skipBudgets: false,
    cordonedAt: new Date().toISOString(),
  };
  let until = Date.now() + deadlineMs;
  let known: Known = plan;
  for (let round = 1; ;) {
    const end = await drainUntil(operation, plan, { order, until, known });
    if (end !== 'late') return end;
    const left = await operation.act('node.drain', order, `looking at what is left on ${machine}`, zone);
    if (left.state !== 'left') return 'empty';
    known = left;
    if (left.blocked.length === 0) {
      until = Math.max(Date.now() + ONCE_MORE_MS, Date.parse(left.until ?? '') || 0);
      continue;
    }
    const choice = await whatNow(operation, machine, left.blocked, { round, order });
    if (choice === 'abort') throw declined(`${machine} was not drained in time`);
    if (choice === 'terminate') return 'left';
    if (choice === 'skip-budgets') order = { ...order, skipBudgets: true };
    until = Date.now() + deadlineMs;
    round += 1;
  }
}

/** Only what can help is offered: pods that were asked to end already are not helped by being deleted. */
function whatNow(
  operation: Operation,
  machine: string,
  blocked: readonly Blocked[],
  { round, order }: { readonly round: number; readonly order: Order },
): Promise<string> {
  const because = `${machine} is not drained in time: ${blockedText(blocked, 3)}`;
  const canDelete = order.skipBudgets !== true && blocked.some(({ by }) => by === 'eviction');
  if (!canDelete) return askWhetherItGoes(operation, machine, because);
  return operation.ask({
    id: `drain-${round}`,
    text: `${because}. Wait as long again, delete pods without asking budgets, terminate the machine with what is left on it, or abort?`,
    choices: ['wait', 'skip-budgets', 'terminate', 'abort'],
    default: 'abort',
  });
}

async function drainUntil(
  operation: Operation,
  plan: RemovePlan,
  { order, until, ...before }: { readonly order: Order; readonly until: number; readonly known: Known },
): Promise<Emptied | 'late'> {
  const { machine, zone } = plan;
  let { known } = before;
  for (;;) {
    const drain = { ...order, known: { ready: known.ready, blocked: blockedKey(known.blocked) } };
    const left = until - Date.now();
    if (left <= 0) return 'late';
    const waiting = {
      what: whatFor(machine, known.blocked),
      giveUpMs: left,
      zone,
      then: 'a person decides: wait, skip the budgets, terminate the machine, or abort',
      summary: `draining ${machine}`,
    };
    const seen = await orLate(
      operation.orDecide(
        `draining ${machine}`,
        () => operation.within('node.drain', drain, waiting),
        'GaveUp',
      ),
    );
    if (seen === 'late') return 'late';
    // A Node object that somebody deleted has no pods to move any more.
    if (seen.state !== 'left') return 'empty';
    known = seen;
    if (!seen.ready && !(await isAlive(operation, plan))) return 'dead';
  }
}

const whatFor = (machine: string, blocked: readonly Blocked[]): string =>
  blocked.length === 0
    ? `the pods of ${machine} to leave`
    : `the pods of ${machine} to leave: ${blockedText(blocked)}`;

/** The deadline of the drain is no failure of it; what refuses is one, and was asked about. */
async function orLate(draining: Promise<Drained>): Promise<Drained | 'late'> {
  try {
    return await draining;
  } catch (error) {
    if (failureType(error) === 'GaveUp') return 'late';
    throw error;
  }
}
