/** Who holds a zone and who may next, as pure functions over the one document that says it. */
import { z } from 'zod';
import { isAdoption } from './epoch.ts';
import { isSame, leaseSchema, turnSchema, type Fence, type Turn } from './fence.ts';
import { conflict, scopeSchema } from './scope.ts';
import { storedFormat, type RawDocument } from '../store/formats.ts';

/** Somebody who works on a zone: an operation, and each of its children that works under the same lease. */
const workerSchema = scopeSchema.extend({
  /** Workflow id and run, as in the tags of what it makes. */
  operation: z.string().min(1),
  workflowId: z.string().min(1),
  /** First run of the workflow: the same after a reset or a continue-as-new, another one in a later operation. */
  firstRunId: z.string().min(1),
  type: z.string().min(1),
});

const holderSchema = workerSchema.extend({
  /** Absent where the whole zone is held. */
  turn: turnSchema.optional(),
  /** When its turn was given, ISO 8601. */
  since: z.string().optional(),
  /** Since when its turn is over, ISO 8601: requests of it may be under way. */
  over: z.string().optional(),
});
export type Holder = z.output<typeof holderSchema>;

export const requestSchema = workerSchema.extend({
  zone: z.string().min(1),
  /** Time of asking, ISO 8601: the place in the line. */
  askedAt: z.string(),
  /** When it was started, ISO 8601; operations of earlier releases do not say so. */
  startedAt: z.string().optional(),
  /** False: to be refused when somebody else holds the zone. */
  wait: z.boolean(),
  /** Workflow id of the operation that started it, under whose lease it works while that one is open. */
  under: z.string().optional(),
});
export type AdmissionRequest = z.output<typeof requestSchema>;

/**
 * `zones/<zone>/fence.json`: the fence, and who holds the zone under it. Written under a condition, so that of two
 * keepers at work one writes in vain. A zone is
 *
 * - held: the fence names an operation, and everybody in `holders` works under it;
 * - let go: the fence names nobody, so that nothing more is begun, but requests of `holders` may be under way;
 * - free: it has no holders.
 *
 * Operations on different services hold it together. Each has a turn, which ends as a lease does: it is over, so that
 * nothing more is begun under it, and its services are free once its holder is no longer in the list.
 */
export const holdingSchema = leaseSchema.extend({
  format: z.literal(1).optional(),
  /** When it was given or let go, ISO 8601. */
  since: z.string(),
  /** When the zone was adopted last, ISO 8601: its epoch began then. */
  adopted: z.string().optional(),
  /** Id of the Temporal namespace whose keeper decides; absent where an earlier release has written it. */
  namespace: z.string().optional(),
  /** How many turns were given under this lease, and how many of them have ended. */
  turns: z.number().int().min(0).default(0),
  /** The one that it was given to, then its children. They stay until the zone is free. */
  holders: z.array(holderSchema),
});
storedFormat(holdingSchema, { migrations: [{ from: 1, migrate: withHolders }] });
export type Holding = z.output<typeof holdingSchema>;

/**
 * Release 0.1.0 stored only the last lease, and did not clear it when it ended. With no holders, the next `keeper.settle`
 * raises the number, which also fences off an operation of 0.1.0 that still runs.
 */
function withHolders(fence: RawDocument): RawDocument {
  return 'holders' in fence || 'since' in fence ? fence : { ...fence, since: '', holders: [] };
}

export const keeperId = (zone: string): string => `keeper-${zone}`;

/** A zone that nobody has held yet. */
export const unheld = (zone: string): Holding => ({
  zone,
  epoch: 1,
  number: 0,
  operation: '',
  since: '',
  turns: 0,
  holders: [],
});

export const isHeld = ({ operation }: Pick<Holding, 'operation'>): boolean => operation !== '';

/**
 * What is known of an operation: it is `at work`; it has `ended` by itself, which it does when nothing of it is under
 * way any more; or it is `lost`: it was terminated, reset or given up, and requests of it may still take effect.
 */
export type Life = 'at work' | 'ended' | 'lost';

/** What a keeper has found out since it knows that a zone is as it is. */
export interface Findings {
  /** Of each holder and each that asks, by operation. */
  readonly lives: ReadonlyMap<string, Life>;
  /**
   * Since when the zone is let go, or a turn is over, if that is so long ago that no request from before can still take
   * effect.
   */
  readonly quiet?: string | undefined;
  /** Time, ISO 8601. */
  readonly at: string;
}

/**
 * The next state of a zone; the same object when nothing changes. Each is written before anything more is found out:
 * what was known of a holder before the zone was let go says nothing about what it did until then.
 */
export function next(holding: Holding, requests: readonly AdmissionRequest[], findings: Findings): Holding {
  const { lives, quiet, at } = findings;
  const isAtWork = ({ operation }: { readonly operation: string }) => lives.get(operation) === 'at work';
  const asking = inOrder(requests).filter(isAtWork);
  const number = holding.number + 1;
  if (isHeld(holding)) {
    if (!holding.holders.some(isAtWork)) return { ...holding, number, operation: '', since: at };
    return ended(holding, findings) ?? joined(holding, asking, at);
  }
  const isFree = holding.holders.every(({ operation }) => lives.get(operation) === 'ended');
  if (!isFree && quiet !== holding.since) return holding;
  const first = asking.find(isAdoption) ?? asking[0];
  if (first !== undefined) {
    const given = { ...holding, number, operation: first.operation, since: at, turns: 0, holders: [] };
    const isNew = isAdoption(first);
    return joined(isNew ? { ...given, epoch: holding.epoch + 1, adopted: at } : given, [first], at);
  }
  return holding.holders.length === 0 ? holding : { ...holding, holders: [] };
}

/** Ends turns: first they are over, then who had them is forgotten; nothing when none has ended. */
function ended(holding: Holding, { lives, quiet, at }: Findings): Holding | undefined {
  const { holders, turns } = holding;
  const isAtWork = ({ turn }: Holder) =>
    holders.some((other) => other.turn?.number === turn?.number && lives.get(other.operation) === 'at work');
  const idle = holders.filter((holder) => holder.over === undefined && !isAtWork(holder));
  if (idle.length > 0) {
    const over = holders.map((holder) => (idle.includes(holder) ? { ...holder, over: at } : holder));
    return { ...holding, turns: turns + 1, holders: over };
  }
  const left = holders.filter(
    ({ operation, over }) => over === undefined || (over !== quiet && lives.get(operation) !== 'ended'),
  );
  return left.length === holders.length ? undefined : { ...holding, holders: left };
}

/** So many work under one lease, at most: who holds a zone is read before each change. */
const MOST = 20;

/** Lets in whoever conflicts neither with a holder nor with who stands before it; a child works under its parent's lease. */
function joined(holding: Holding, requests: readonly AdmissionRequest[], since: string): Holding {
  const waiting: AdmissionRequest[] = [];
  let { turns } = holding;
  const holders = [...holding.holders];
  for (const request of requests) {
    if (isHolder({ ...holding, holders }, request)) continue;
    const parent = holders.find(({ workflowId, over }) => workflowId === request.under && over === undefined);
    const { operation, workflowId, firstRunId, type, services } = request;
    const holder = { operation, workflowId, firstRunId, type };
    if (parent) holders.push({ ...holder, ...shareOf(parent, since) });
    else if (holders.length >= MOST || [...holders, ...waiting].some((other) => conflict(other, request)))
      waiting.push(request);
    else if (services === undefined) holders.push(holder);
    else holders.push({ ...holder, services, turn: { number: (turns += 1), operation }, since });
  }
  return holders.length === holding.holders.length ? holding : { ...holding, turns, holders };
}

const shareOf = ({ services, turn }: Holder, since: string) =>
  turn === undefined ? {} : { services, turn, since };

export const isOver = ({ over }: Holder): boolean => over !== undefined;

/** True when an operation may work: the zone is held, by it among others. */
export const isHolder = (holding: Holding, { operation }: Pick<Holder, 'operation'>): boolean =>
  isHeld(holding) &&
  holding.holders.some((holder) => holder.operation === operation && holder.over === undefined);

export const inOrder = (requests: readonly AdmissionRequest[]): AdmissionRequest[] =>
  requests.toSorted((a, b) => a.askedAt.localeCompare(b.askedAt) || a.operation.localeCompare(b.operation));

/** @param turn of whom the fence is; none for who holds the whole zone */
export const fenceOf = ({ zone, epoch, number, operation }: Holding, turn?: Turn): Fence => ({
  zone,
  epoch,
  number,
  operation,
  ...(turn === undefined ? {} : { turn }),
});

/** What the store says of a zone to whoever wants to change something there. */
export type Open = Omit<Fence, 'turn'> & Partial<Pick<Holding, 'holders'>>;

/** True while the lease that somebody carries is open, and the turn under it: none where others have turns is no lease. */
export const isOpen = (open: Open, fence: Fence): boolean => {
  const { holders = [], ...lease } = open;
  if (fence.turn === undefined)
    return isSame(lease, fence) && holders.every(({ turn }) => turn === undefined);
  return holders.some(({ turn, over }) => over === undefined && turn && isSame({ ...lease, turn }, fence));
};
