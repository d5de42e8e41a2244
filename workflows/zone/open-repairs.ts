/** Starts the operations that the zone watch has decided on, follows them, and withdraws them. */
import {
  getExternalWorkflowHandle,
  ParentClosePolicy,
  startChild,
  TemporalFailure,
} from '@temporalio/workflow';
import { isCapacityError } from '../../domain/failures/capacity.ts';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import { PREEMPTION_REASON } from '../../domain/lock/urgency.ts';
import type { StartInput } from '../../domain/operations.ts';
import { zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { WITHDRAWAL_REASON } from '../../domain/automatic-repair.ts';
import {
  launchSettings,
  QUESTION_MS,
  type Repair,
  type RepairOutcome,
} from '../../domain/zone/automation/repair-attempts.ts';
import { machineStateText } from '../../domain/zone/state/witnesses.ts';
import { failureType } from '../runtime/failure-types.ts';
import { withdrawSignal } from '../runtime/messages.ts';
import { activityFailureReason } from './watch-checks.ts';
import type { ZoneWatchState } from './watch-state.ts';

type Place = Pick<ZoneWatchState, 'zone' | 'environment' | 'bucket' | 'approvedBy'>;

export class OpenRepairs {
  readonly #place: Place;
  readonly #onEnd: (repair: Repair, outcome: RepairOutcome) => void;
  readonly #workflowIds = new Map<Repair, string>();
  readonly #withdrawn = new WeakSet<Repair>();

  constructor(place: Place, onEnd: (repair: Repair, outcome: RepairOutcome) => void) {
    this.#place = place;
    this.#onEnd = onEnd;
  }

  get all(): readonly Repair[] {
    return [...this.#workflowIds.keys()];
  }

  /**
   * The usual workflow id may belong to a user's operation that waits for a day, or to a question of an earlier watch.
   * Neither may hold up the repair, so it then takes a second id, and the zone lock decides between the two.
   *
   * @param lostDirector the instance whose loss allows a restore without a question
   */
  async start(repair: Repair, lostDirector: string | undefined): Promise<void> {
    const {
      type,
      workflowId: usualId,
      staticSummary,
      input,
    } = operationFor(this.#place, repair, lostDirector);
    for (const workflowId of [usualId, `${usualId}-by-watch`]) {
      const options = {
        workflowId,
        args: [input],
        parentClosePolicy: ParentClosePolicy.ABANDON,
        staticSummary,
      };
      const child = await startChild(type, options).catch(activityFailureReason);
      if (typeof child === 'string') {
        await sendWithdrawal(workflowId);
        continue;
      }
      this.#workflowIds.set(repair, workflowId);
      void child
        .result()
        .then(
          (): RepairOutcome => ({ result: 'done' }),
          (error: unknown) => outcomeOf(error, this.#withdrawn.has(repair)),
        )
        .then((outcome) => {
          this.#workflowIds.delete(repair);
          this.#onEnd(repair, outcome);
        });
      return;
    }
    this.#onEnd(repair, { result: 'not run' });
  }

  /** An operation that has the zone lock or a user's approval ignores this. */
  async withdraw(repairs: readonly Repair[]): Promise<void> {
    for (const repair of repairs) {
      const workflowId = this.#workflowIds.get(repair);
      if (workflowId === undefined || this.#withdrawn.has(repair)) continue;
      this.#withdrawn.add(repair);
      await sendWithdrawal(workflowId);
    }
  }
}

/** This fails if the operation has just ended. */
const sendWithdrawal = (workflowId: string): Promise<unknown> =>
  getExternalWorkflowHandle(workflowId).signal(withdrawSignal).catch(activityFailureReason);

function outcomeOf(failure: unknown, wasWithdrawn: boolean): RepairOutcome {
  if (!(failure instanceof TemporalFailure)) throw failure;
  const type = failureType(failure);
  const text = reasonOf(failure);
  const error = truncateMiddle(text.split('\n')[0] ?? '', 300);
  if (text.includes(WITHDRAWAL_REASON)) return { result: wasWithdrawn ? 'withdrawn' : 'not run' };
  if (text.includes(PREEMPTION_REASON)) return { result: 'not run' };
  if (type === 'Aborted') return { result: 'aborted by a user', error };
  if (isCapacityError(text)) return { result: 'no capacity', error };
  return { result: type === 'MachineFailed' || type === 'CloudRefused' ? 'no help' : 'failed', error };
}

function operationFor(place: Place, repair: Repair, lostDirector: string | undefined) {
  const { zone, environment, bucket, approvedBy } = place;
  const { off, step, doubt, facts } = repair;
  const { machine, instanceId, since } = off;
  const approval =
    doubt ?? `${approvedBy} approved automatic ${step === 'restore' ? 'restores' : 'replacement'}`;
  const common = {
    zone,
    environment,
    bucket,
    actor: zoneWatchInitiatorName(zone),
    reason: `${machineStateText(off)}${facts.isRetirement ? '' : ` since ${since}`}; ${approval}`,
    questionDeadlineMs: QUESTION_MS,
    ...(doubt !== undefined && { doubt }),
  };
  if (step === 'restore') {
    const input: StartInput<'EtcdRestore'> = {
      ...common,
      reason: `${machine} is down since ${since}, and etcd cannot be repaired; ${approval}`,
      backup: 'latest',
      ...(lostDirector === instanceId ? { onlyIfLost: instanceId } : { recover: true }),
    };
    return {
      type: 'EtcdRestore',
      workflowId: `restore-${zone}`,
      input,
      staticSummary: `Restore etcd, because ${machine} is lost`,
    };
  }
  // A failure asks no question, because the watch tries again.
  const launch = {
    ...common,
    machine,
    onFailure: 'roll-back',
    ...launchSettings(facts.misses ?? 0),
  } as const;
  if (step === 'rejoin') {
    const input: StartInput<'NodeJoin'> = { ...launch, role: 'director' };
    return {
      type: 'NodeJoin',
      workflowId: `join-${zone}-${machine}`,
      input,
      staticSummary: `Join ${machine} again`,
    };
  }
  const input: StartInput<'NodeReplace'> = {
    ...launch,
    ...(instanceId !== machine && { instanceId }),
    ...(step === 'restart' && { restart: true }),
    // The pods of a machine that is down are already lost.
    force: !facts.isRetirement,
    repair: facts,
  };
  const verb = { restart: 'Restart', replace: 'Replace', register: 'Register' }[step];
  return {
    type: 'NodeReplace',
    workflowId: `replace-${zone}-${machine}`,
    input,
    staticSummary: `${verb} ${machine}, which is ${off.state}`,
  };
}
