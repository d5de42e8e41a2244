/**
 * The lock requests that a lock manager holds, in order of arrival. Their number is limited, and so is all work on them.
 *
 * - Requests 1 to 50 are part of each decision on the lock (`keeper.settle`). It checks that they are still running, three
 *   at a time, only until it finds a running one that needs the whole zone. A terminated operation further back counts as
 *   queued until then. The checks of `keeper.ask` update the holder and the position that `op explain` shows.
 * - Requests 51 to 500 are answered from the latest decision, and passed on to the next run. Their checks are only queries,
 *   because an update would make a worker replay the operation.
 * - Later requests keep their order of arrival, unless the zone gets through 500 requests between two checks. If the queue
 *   empties that fast, or its lock manager is terminated, they wait for their next check.
 */
import { isAdoptZoneRequest } from './epoch.ts';
import {
  compareByArrival,
  compareByGrantOrder,
  holdsLock,
  isJoinBesideRoll,
  yieldsToOthers,
  type LockRequest,
  type LockState,
  type OperationLiveness,
} from './leases.ts';
import { lockedPartOf, type LockScope } from './scope.ts';

/** Limit on the requests passed to one `keeper.settle`, so that payloads stay small however long the queue is. */
export const FRONT_LENGTH = 50;

/**
 * The lock manager holds only this many of the earliest requests. Each later one stays with its operation, whose
 * `keeper.ask` activity sends it again, with its original time of arrival, once there is room.
 */
export const MAX_QUEUE_LENGTH = 500;

/** A child operation goes first, because the lock holder is waiting for it. So do urgent requests and adoptions. */
const skipsQueue = (request: LockRequest): boolean =>
  request.under !== undefined || request.urgent === true || isAdoptZoneRequest(request);

const isOnlyUrgent = ({ urgent, under }: LockRequest): boolean => urgent === true && under === undefined;

export class WaitingList {
  readonly #sorted: LockRequest[] = [];
  readonly #byOperation = new Map<string, LockRequest>();

  get requests(): readonly LockRequest[] {
    return this.#sorted;
  }

  get(operation: string): LockRequest | undefined {
    return this.#byOperation.get(operation);
  }

  /** Adds a request, or replaces the operation's earlier one. */
  add(request: LockRequest): void {
    this.remove(request.operation);
    this.#sorted.splice(this.positionOf(request), 0, request);
    this.#byOperation.set(request.operation, request);
  }

  remove(operation: string): void {
    const request = this.#byOperation.get(operation);
    if (request === undefined) return;
    this.#sorted.splice(this.positionOf(request), 1);
    this.#byOperation.delete(operation);
  }

  /** The number of listed requests that arrived before this one, which need not be listed itself. */
  positionOf(request: LockRequest): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareByArrival(this.#sorted[middle] as LockRequest, request) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The requests to decide on next. */
  front(): LockRequest[] {
    const others = this.#sorted.filter((request) => !skipsQueue(request));
    // The lock holder's children must fit, however many requests are urgent.
    const first = this.#sorted
      .filter(skipsQueue)
      .toSorted((a, b) => Number(isOnlyUrgent(a)) - Number(isOnlyUrgent(b)));
    return [...first, ...others].slice(0, FRONT_LENGTH);
  }

  /** True if at least `count` listed requests will be considered before this one. */
  isBehind(count: number, request: LockRequest): boolean {
    return !skipsQueue(request) && this.positionOf(request) >= count;
  }

  /** The requests for which the lock manager has no room. */
  overflow(): LockRequest[] {
    return this.#sorted.slice(MAX_QUEUE_LENGTH).filter((request) => !skipsQueue(request));
  }
}

/** The number of queued operations whose liveness is checked together. */
const LIVENESS_BATCH = 3;

/**
 * Returns the requests whose operations must be checked next before the lock is decided, or none if enough is known. A
 * running operation that waits for the whole zone blocks all later requests, so those need no check yet.
 *
 * @param ending operations that have said that they are about to close
 * @param lives the results of the checks so far
 */
export function requestsToCheck(
  holding: LockState,
  requests: readonly LockRequest[],
  ending: readonly string[],
  lives: ReadonlyMap<string, OperationLiveness>,
): LockRequest[] {
  const isUnchecked = ({ operation }: LockRequest) => !lives.has(operation);
  const isUrgent = (request: LockRequest) =>
    skipsQueue(request) ||
    request.isScaleUp === true ||
    isJoinBesideRoll(request, holding.holders) ||
    holdsLock(holding, request) ||
    ending.includes(request.operation);
  const queued = requests.filter((request) => !isUrgent(request)).toSorted(compareByGrantOrder);
  const isBlocked = queued.some(
    (one) => lockedPartOf(one) === 'zone' && !yieldsToOthers(one) && lives.get(one.operation) === 'at work',
  );
  const unchecked = isBlocked ? [] : queued.filter(isUnchecked);
  const firstWholeZone = unchecked.findIndex((one) => lockedPartOf(one) === 'zone');
  const next = firstWholeZone < 0 ? unchecked : unchecked.slice(0, firstWholeZone + LIVENESS_BATCH);
  return [...requests.filter(isUrgent).filter(isUnchecked), ...next];
}

/** Counts the scopes added so far that conflict with a given one, without comparing it with each of them. */
export class ConflictCounter {
  readonly #byPart = { zone: 0, services: 0, joins: 0 };
  #allServices = 0;
  readonly #byService = new Map<string, LockScope[]>();

  add(scope: LockScope): void {
    this.#byPart[lockedPartOf(scope)]++;
    if (scope.part === 'services') this.#allServices++;
    for (const service of new Set(scope.services)) {
      const others = this.#byService.get(service);
      if (others) others.push(scope);
      else this.#byService.set(service, [scope]);
    }
  }

  count({ services, part }: LockScope): number {
    const counts = this.#byPart;
    if (services === undefined) return counts.zone + (part ? counts[part] : counts.services + counts.joins);
    const lists = services.map((service) => this.#byService.get(service) ?? []);
    return (
      counts.zone +
      this.#allServices +
      (lists.length === 1 ? (lists[0]?.length ?? 0) : new Set(lists.flat()).size)
    );
  }
}

/** Requests up to this position are checked at the base interval. A check costs a query and often a signal. */
const CHECKED_OFTEN = 2;
const MAX_CHECK_SLOWDOWN = 90;

/**
 * How much less often than the first in the queue an operation checks that the lock manager still has its request. The
 * factor grows with the square of the position, up to a limit.
 */
export const queueCheckSlowdown = (position: number): number =>
  Math.min(MAX_CHECK_SLOWDOWN, Math.max(1, (position / CHECKED_OFTEN) ** 2));
