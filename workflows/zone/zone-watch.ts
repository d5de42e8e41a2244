/**
 * ZoneWatch: monitors a zone for as long as it exists, and repairs its machines.
 *
 * 1. Poll EC2 for the machines' states, and a border for the cluster's health.
 * 2. After every change, `decideRepairs` says from the whole zone which operations should run.
 * 3. Start those, under the approval given when the watch was enabled, and withdraw those that are no longer needed.
 * 4. Once a day, start CheckDrift.
 *
 * The watch itself changes nothing. Each operation that it starts has its own undo.
 */
import { continueAsNew, setWorkflowOptions, upsertSearchAttributes } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import {
  carriedSchema,
  QUESTION_MS,
  withOutcome,
  withoutRecovered,
  withQuestionAsked,
  type Carried,
  type Repair,
  type RepairMemory,
  type RepairOutcome,
} from '../../domain/zone/automation/repair-attempts.ts';
import { decideRepairs, type RepairDecision } from '../../domain/zone/automation/repairs.ts';
import { findSuspectsWithFacts } from '../../domain/zone/automation/lasting-facts.ts';
import { isOutage } from '../../domain/zone/state/down-machines.ts';
import type { NodeData } from '../../domain/zone/state/node-data.ts';
import type { DownMachine, MachineStates } from '../../domain/zone/state/witnesses.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { isHistoryLong } from '../runtime/continue-as-new.ts';
import { handleResets } from '../runtime/revival-guard.ts';
import { pollingOptions } from '../runtime/retries.ts';
import { OpenRepairs } from './open-repairs.ts';
import { activityFailureReason, pollMachineStates, ZoneMonitor } from './watch-checks.ts';
import {
  buildZoneWatchStatus,
  checkDriftWhenDue,
  isZoneGone,
  MAX_WATCH_EVENTS,
  parseZoneWatchState,
  publishZoneWatchStatusIfChanged,
  type ZoneWatchState,
} from './watch-state.ts';

export const zoneWatch = async (raw: unknown, carried?: unknown): Promise<void> => {
  const state = parseZoneWatchState(raw);
  // What the watch saw before a reset is no reason to act now.
  handleResets(() => continueAsNew(raw, carried));
  upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [state.zone] });
  const memory =
    carriedSchema.safeParse(carried).data ?? carriedSchema.parse({ restoredAt: state.restored?.at });
  return new Watch(state, { ...memory, done: state.done }).run();
};

/** ZoneWatch lives as long as its zone, so it moves to each new worker version. A new release resets it to the start of its run. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, zoneWatch);

/** The data on a node is looked up again after this long, and so is the maintenance window. */
const LOOK_UP_AGAIN_MS = 5 * MINUTE;
const RETRY_MS = 20_000;

class Watch {
  #state: ZoneWatchState;
  #memory: RepairMemory;
  #since: Pick<Carried, 'troubleSince' | 'outageSince'>;
  #monitor: ZoneMonitor;
  readonly #open: OpenRepairs;
  readonly #ended: [Repair, RepairOutcome][] = [];
  readonly #data = new Map<string, readonly NodeData[]>();
  #dataAt = 0;
  #window: { readonly text: string; readonly opensAt: number; readonly at: number } | undefined;

  constructor(state: ZoneWatchState, { troubleSince, outageSince, ...memory }: Carried) {
    this.#state = state;
    this.#memory = memory;
    this.#since = { troubleSince, outageSince };
    this.#monitor = new ZoneMonitor(state);
    this.#open = new OpenRepairs(state, (repair, outcome) => {
      this.#ended.push([repair, outcome]);
      this.#monitor.wake();
    });
  }

  /** Returns once the zone is destroyed, or the watch's approval is withdrawn. */
  async run(): Promise<void> {
    for (let againAt: number | undefined; ;) {
      await this.#monitor.next(againAt && Math.max(1, againAt - Date.now()));
      const hasEnded = this.#noteEndedRepairs();
      // The next run cannot follow the open operations, so it waits for them as long as the history allows.
      if (isHistoryLong(this.#open.all.length === 0 ? MAX_WATCH_EVENTS : 4 * MAX_WATCH_EVENTS))
        return this.#continueAsNew();
      if (hasEnded) this.#lookAgain();
      const { machines: seen, cluster } = this.#monitor;
      againAt = undefined;
      if (typeof seen === 'object' && isZoneGone(this.#state, seen))
        return this.#open.withdraw(this.#open.all);
      if (typeof seen === 'string') this.#publish({ because: `cannot check the zone's machines: ${seen}` });
      else if (seen !== undefined && cluster !== undefined) againAt = await this.#act(seen);
      else if (seen !== undefined) this.#observe(seen, 'adds');
    }
  }

  #noteEndedRepairs(): boolean {
    const ended = this.#ended.splice(0);
    for (const [repair, outcome] of ended) {
      this.#memory = withOutcome(this.#memory, repair, outcome, Date.now());
      if (outcome.result === 'withdrawn' && repair.doubt)
        this.#memory = withQuestionAsked(this.#memory, repair, 0);
      // A machine that works again gets the full time once more, because Kubernetes may not have heard from it yet.
      if (outcome.result === 'done')
        this.#state = {
          ...this.#state,
          off: this.#state.off.filter(({ machine }) => machine !== repair.off.machine),
        };
    }
    return ended.length > 0;
  }

  /** What was seen before an operation says nothing about the zone after it. */
  #lookAgain(): void {
    this.#monitor.close();
    this.#monitor = new ZoneMonitor(this.#state);
    this.#data.clear();
  }

  /** @param how `adds` until a border has had its say: no machine counts as recovered yet, but the time of a new one starts */
  #observe(seen: MachineStates, how: 'adds' | 'replaces'): readonly DownMachine[] {
    const before = this.#state.off;
    const notBack = Object.values(this.#memory.attempts).filter(
      ({ restart }) => restart?.result === 'no help',
    );
    const { suspects: found, facts } = findSuspectsWithFacts(this.#memory, {
      seen,
      health: this.#monitor.health,
      restarted: notBack.map(({ instanceId }) => instanceId),
      now: Date.now(),
    });
    if (how === 'replaces') this.#memory = { ...this.#memory, ...facts };
    const sinceOf = (instanceId: string): string =>
      before.find((one) => one.instanceId === instanceId)?.since ?? new Date().toISOString();
    const now = found.map((one) => ({ ...one, since: sinceOf(one.instanceId) }));
    const added = now.filter(({ machine }) => !before.some((one) => one.machine === machine));
    const off = how === 'replaces' ? now : [...before, ...added];
    this.#state = { ...this.#state, createdAt: seen.createdAt, off };
    return off;
  }

  /** Returns when to decide again. */
  async #act(seen: MachineStates): Promise<number | undefined> {
    const suspects = this.#observe(seen, 'replaces');
    const troubled = [...suspects, ...(seen.retiring ?? []), ...this.#open.all.map(({ off }) => off)];
    this.#memory = withoutRecovered(
      this.#memory,
      troubled.map(({ machine }) => machine),
      Date.now(),
    );
    const windowOpensAt = await this.#windowOpensAt(seen);
    const zone = {
      rules: this.#state,
      seen,
      health: this.#monitor.health,
      suspects,
      data: this.#data,
      windowOpensAt,
    };
    const decide = (): RepairDecision =>
      decideRepairs({ ...zone, open: this.#open.all, memory: this.#memory, now: Date.now() });
    if (this.#open.all.length === 0 && Date.now() - this.#dataAt > LOOK_UP_AGAIN_MS) this.#data.clear();
    for (const node of decide().lookUp) await this.#lookUpData(node);
    // The zone may have changed during those calls.
    if (this.#ended.length > 0 || this.#monitor.machines !== seen) return Date.now();
    const decision = decide();
    this.#publish(decision, seen);
    await this.#open.withdraw(decision.withdraw);
    if (decision.start.length > 0 && !(await this.#isStillApproved())) return Date.now() + RETRY_MS;
    for (const repair of decision.start) {
      if (repair.doubt) this.#memory = withQuestionAsked(this.#memory, repair, Date.now() + QUESTION_MS);
      await this.#open.start(repair, seen.lostDirector);
    }
    this.#state = await checkDriftWhenDue(this.#state);
    return decision.lookUp.length > 0 ? Date.now() + RETRY_MS : decision.againAt;
  }

  /** The last result can be an hour old, or come from a restored Temporal database. */
  async #isStillApproved(): Promise<boolean> {
    const now = await pollMachineStates(this.#state).catch(activityFailureReason);
    if (typeof now === 'string') return false;
    if (isZoneGone(this.#state, now)) this.#lookAgain();
    return !isZoneGone(this.#state, now);
  }

  async #lookUpData({ machine, instanceId }: DownMachine): Promise<void> {
    const node = await scheduleReadOnlyActivity['node.look'](
      { node: nodeName({ instanceId, role: 'worker' }), instanceId },
      { ...pollingOptions(RETRY_MS), summary: `looking for data on ${machine}` },
      this.#state.zone,
    ).catch(activityFailureReason);
    if (typeof node === 'string') return;
    this.#data.set(instanceId, node.data ?? []);
    this.#dataAt = Date.now();
  }

  async #windowOpensAt({ window: text, retiring }: MachineStates): Promise<number | undefined> {
    if (text === undefined || retiring === undefined) return undefined;
    const known = this.#window;
    const at = Date.now();
    if (known?.text === text && (known.opensAt > at || (known.opensAt <= known.at && at - known.at < MINUTE)))
      return known.opensAt;
    const opensAt = await scheduleReadOnlyActivity['window.opens'](
      { window: text, nowMs: at },
      { ...pollingOptions(RETRY_MS), summary: 'checking the maintenance window' },
    ).catch(activityFailureReason);
    if (typeof opensAt === 'string') return undefined;
    // While the window stays open, it keeps the time at which it has opened.
    this.#window = {
      text,
      at,
      opensAt: opensAt <= at && known?.text === text ? Math.min(known.opensAt, opensAt) : opensAt,
    };
    return this.#window.opensAt;
  }

  #publish({ because, retirements = [] }: Partial<RepairDecision>, seen?: MachineStates): void {
    const { off } = this.#state;
    const { unhealthy, health } = this.#monitor;
    const began = off.map(({ since }) => since).toSorted()[0] ?? new Date().toISOString();
    const hasTrouble = seen === undefined || off.length > 0 || unhealthy !== undefined;
    this.#since = {
      troubleSince: hasTrouble ? (this.#since.troubleSince ?? began) : undefined,
      outageSince:
        seen && isOutage(seen, off, health)
          ? (this.#since.outageSince ?? new Date().toISOString())
          : undefined,
    };
    publishZoneWatchStatusIfChanged({
      ...buildZoneWatchStatus(this.#stateWithMemory(), because, unhealthy),
      ...this.#since,
      ...(retirements.length > 0 && { retirements }),
      ...(seen?.reboots && { reboots: seen.reboots }),
    });
  }

  #stateWithMemory(): ZoneWatchState {
    const { done, attempts, restoredAt: at } = this.#memory;
    const errors = this.#state.off.flatMap(({ machine, instanceId }) => {
      const error = attempts[machine]?.error;
      return error === undefined ? [] : [[instanceId, error] as const];
    });
    return {
      ...this.#state,
      done,
      failed: Object.fromEntries(errors),
      restored: at ? { instanceId: '', at } : undefined,
    };
  }

  async #continueAsNew(): Promise<void> {
    const open = this.#open.all;
    await this.#open.withdraw(open);
    for (const repair of open)
      this.#memory = repair.doubt
        ? withQuestionAsked(this.#memory, repair, 0)
        : withOutcome(this.#memory, repair, { result: repair.counts ? 'failed' : 'withdrawn' }, Date.now());
    await continueAsNew<typeof zoneWatch>(this.#stateWithMemory(), { ...this.#memory, ...this.#since });
  }
}
