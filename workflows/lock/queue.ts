import { getExternalWorkflowHandle, log, TemporalFailure } from '@temporalio/workflow';
import { z } from 'zod';
import { batchesOf } from '../../domain/batches.ts';
import { isAdoption } from '../../domain/lock/epoch.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { inOrder, requestSchema, type AdmissionRequest } from '../../domain/lock/leases.ts';
import type { Answer, InTheWay, Settle, Settled, Standing } from '../../domain/lock/messages.ts';
import { conflict } from '../../domain/lock/scope.ts';
import { answerSignal } from '../runtime/messages.ts';

/** Requests that one look at the zone is about, at most: payloads stay small however long the line is. */
const MOST = 50;

/** A line as a run of the keeper leaves it to the next: in parts that each are small enough for a payload. */
export const lineSchema = z.array(z.array(requestSchema));

/** Those who wait for admission, first come, first served. */
export class Line {
  readonly #requests: Map<string, AdmissionRequest>;
  readonly #informer: Informer;
  readonly #hasRoom: () => void;

  /**
   * @param requests those that stood in it in the run before, and were told so
   * @param hasRoom called when somebody has left a line in which not everybody was looked at
   */
  constructor(requests: readonly AdmissionRequest[], hasRoom: () => void) {
    this.#requests = new Map(requests.map((request) => [request.operation, request]));
    this.#informer = new Informer(this.#requests.keys());
    this.#hasRoom = hasRoom;
  }

  get parts(): AdmissionRequest[][] {
    return batchesOf(this.requests, MOST);
  }

  get requests(): AdmissionRequest[] {
    return inOrder([...this.#requests.values()]);
  }

  /** True while somebody is being told how it stands. */
  get isTelling(): boolean {
    return this.#informer.busy;
  }

  join(request: AdmissionRequest): void {
    this.#requests.set(request.operation, request);
  }

  leave(operations: readonly string[]): void {
    for (const operation of operations) this.#requests.delete(operation);
  }

  standing(operation: string): Standing {
    return this.#informer.standing(operation, this.#requests.has(operation));
  }

  /**
   * Whom the next look is about. Who holds the zone waits for its children, whatever stands before them; who adopts it
   * goes first.
   */
  front(): AdmissionRequest[] {
    const rank = (request: AdmissionRequest) => (request.under === undefined && !isAdoption(request) ? 1 : 0);
    return this.requests.toSorted((a, b) => rank(a) - rank(b)).slice(0, MOST);
  }

  /** Tells each how its request stands; it stays in the line until its answer has been sent. */
  tell({ requests }: Settle, { fence, heldBy, turns = [], admitted }: Settled): void {
    const told = (operation: string) => () => {
      this.#requests.delete(operation);
      if (this.#requests.size >= MOST) this.#hasRoom();
    };
    const waiting: AdmissionRequest[] = [];
    for (const request of this.requests) {
      const { operation, wait } = request;
      const turn = turns.find((one) => one.operation === operation)?.turn;
      if (admitted.includes(operation))
        this.#informer.grant(request, turn ? { ...fence, turn } : fence, told(operation));
      else if (heldBy !== undefined) {
        const {
          workflowId,
          type,
          since = heldBy.since,
        } = turns.find((one) => conflict(one, request)) ?? heldBy;
        const ahead = waiting.filter((one) => conflict(one, request)).length;
        const by = { workflowId, type, since, ahead };
        waiting.push(request);
        if (wait) this.#informer.inLine(request, by);
        else if (requests.includes(request)) this.#informer.refuse(request, by, told(operation));
      }
    }
  }
}

type Told = () => void;

/** Tells operations how their requests stand. */
class Informer {
  /** Who stands in the way of each that is in line. */
  readonly #by = new Map<string, InTheWay>();
  readonly #telling = new Set<string>();
  /** Who knows already that it stands in line. */
  readonly #told: Set<string>;

  constructor(told: Iterable<string>) {
    this.#told = new Set(told);
  }

  /** True while somebody is being told; what is under way then must not be cut off. */
  get busy(): boolean {
    return this.#telling.size > 0;
  }

  standing(operation: string, inLine: boolean): Standing {
    const by = this.#by.get(operation);
    return { inLine, ...(inLine && by ? { by } : {}) };
  }

  grant(request: AdmissionRequest, fence: Fence, told: Told): void {
    this.#tell(request, { operation: request.operation, kind: 'granted', fence }, told);
  }

  refuse(request: AdmissionRequest, by: InTheWay, told: Told): void {
    this.#tell(request, { operation: request.operation, kind: 'refused', by }, told);
  }

  /** Those at the front hear of each new holder, the others look for themselves: a long line costs no more. */
  inLine(request: AdmissionRequest, by: InTheWay): void {
    const { operation } = request;
    const before = this.#by.get(operation);
    this.#by.set(operation, by);
    const isFirst = !this.#told.has(operation);
    this.#told.add(operation);
    const isNews = isFirst || (by.ahead === 0 && JSON.stringify(before) !== JSON.stringify(by));
    if (isNews) this.#tell(request, { operation, kind: 'in line', by });
  }

  #tell({ operation, workflowId }: AdmissionRequest, answer: Answer, told?: Told): void {
    const key = `${answer.kind} ${operation}`;
    if (this.#telling.has(key)) return;
    this.#telling.add(key);
    getExternalWorkflowHandle(workflowId)
      .signal(answerSignal, answer)
      // It has closed in the meantime; the next look at the book finds that out.
      .catch((error: unknown) => {
        if (!(error instanceof TemporalFailure)) throw error;
        log.warn('Cannot tell', { operation, answer: answer.kind, error });
      })
      .finally(() => {
        this.#telling.delete(key);
        if (told === undefined) return;
        this.#by.delete(operation);
        this.#told.delete(operation);
        told();
      });
  }
}
