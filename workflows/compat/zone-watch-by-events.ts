/**
 * ZoneWatch before 0.7.0, which replaced one machine for each event. An open run replays through this code, and continues as
 * new at its first event after the upgrade.
 */
import { executeChild, ParentClosePolicy, sleep, startChild, TemporalFailure } from '@temporalio/workflow';
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import {
  decideReplacement,
  findDownMachines,
  isConfirmedDown,
  mergeDownMachineObservations,
  type ReplacementDecision,
} from '../../domain/compat/watch-by-events.ts';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { PREEMPTION_REASON } from '../../domain/lock/urgency.ts';
import type { StartInput } from '../../domain/operations.ts';
import { zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { canListNodes } from '../../domain/zone/state/health.ts';
import {
  machineStateText,
  RETIRING_STATE,
  UNRESPONSIVE_STATE,
  type DownMachine,
  type MachineStates,
} from '../../domain/zone/state/witnesses.ts';
import { isPatched } from '../patches.ts';
import { isHistoryLong } from '../runtime/continue-as-new.ts';
import {
  activityFailureReason,
  pollMachineStates,
  ZoneMonitor,
  zoneWatchRetryDelayMs,
} from '../zone/watch-checks.ts';
import {
  buildZoneWatchStatus,
  checkDriftWhenDue,
  isZoneGone,
  MAX_WATCH_EVENTS,
  publishZoneWatchStatusIfChanged,
  type ZoneWatchState,
} from '../zone/watch-state.ts';

/** Monitors the zone for one run. Returns the input of the next run, or `undefined` once the zone is destroyed. */
export async function watchByEvents(state: ZoneWatchState): Promise<ZoneWatchState | undefined> {
  const monitor = new ZoneMonitor(state);
  for (let judged: ReplacementDecision = {}; !isHistoryLong(MAX_WATCH_EVENTS);) {
    await monitor.next(judged.againMs);
    if (isPatched('watch-follows-state')) return state;
    const { machines: seen, cluster } = monitor;
    if (typeof seen !== 'object') {
      judged = {};
      publishZoneWatchStatusIfChanged(
        buildZoneWatchStatus(state, `its machines cannot be looked at: ${seen}`),
      );
      continue;
    }
    if (isZoneGone(state, seen)) return undefined;
    // A machine that was unresponsive in the previous run does not count as recovered until a border has reported.
    if (cluster === undefined && state.off.some((one) => one.state === UNRESPONSIVE_STATE)) continue;
    const { health } = monitor;
    state = withObservation(state, { ...seen, off: findDownMachines(seen, health) });
    const isBlind = !health || !canListNodes(health);
    judged = decideReplacement(state, { ...seen, off: state.off, isBlind }, state, Date.now());
    publishZoneWatchStatusIfChanged(buildZoneWatchStatus(state, judged.because, monitor.unhealthy));
    // Results from before a replacement are stale afterwards, so the next run starts over.
    if (judged.replace !== undefined) return replaceWhileMonitoring(state, monitor, judged.replace);
    judged = withQuestionAboutFailure(state, judged);
    if (judged.ask !== undefined)
      state = await requestApproval(state, judged.ask, rewordForDisplay(judged.because ?? ''), seen);
    if (judged.ask !== undefined && isPatched('watch-keeps-asking'))
      judged = { ...judged, againMs: untilNextQuestionMs(state) || 1 };
    state = await checkDriftWhenDue(state);
  }
  return state;
}

/** A failed replacement is not repeated by itself, but a user is asked about it for as long as the machine is down. */
function withQuestionAboutFailure(
  { off, failed }: ZoneWatchState,
  judged: ReplacementDecision,
): ReplacementDecision {
  const ask = off.find((one) => isConfirmedDown(one) && one.instanceId in failed);
  if (
    ask === undefined ||
    judged.ask ||
    judged.againMs !== undefined ||
    !isPatched('watch-asks-after-failure')
  )
    return judged;
  return { ask, because: 'its last replacement failed' };
}

/** Replaces one machine while monitoring continues. Other failures are reported meanwhile, and their timers start. */
async function replaceWhileMonitoring(state: ZoneWatchState, monitor: ZoneMonitor, off: DownMachine) {
  if (!isPatched('looks-while-it-replaces')) {
    monitor.close();
    return (await replaceFailedMachine(state, off))(state);
  }
  // Poll EC2 again first: the last result might be an hour old, or come from a restored Temporal database.
  const now = await pollMachineStates(state, [], 0).catch(activityFailureReason);
  if (typeof now === 'string') return sleep(zoneWatchRetryDelayMs(1)).then(() => state);
  if (isZoneGone(state, now)) return undefined;
  let hasEnded = false;
  const replacing = replaceFailedMachine(state, off, now).finally(() => {
    hasEnded = true;
    monitor.wake();
  });
  // The run cannot end before its child, which may wait for days. Stop monitoring if the history grows too long.
  for (; !hasEnded && !isHistoryLong(2 * MAX_WATCH_EVENTS); await monitor.next(undefined)) {
    if (isPatched('watch-follows-state')) return state;
    const { machines: seen, health } = monitor;
    if (typeof seen === 'object' && seen.active)
      state = withObservation(state, { ...seen, off: findDownMachines(seen, health) });
    publishZoneWatchStatusIfChanged(
      buildZoneWatchStatus(state, `${off.machine} is being replaced`, monitor.unhealthy),
    );
  }
  monitor.close();
  return (await replacing)(state);
}

/** Updates the state with new machine states. Forgets failed replacements and approval requests of recovered machines. */
function withObservation(state: ZoneWatchState, seen: MachineStates): ZoneWatchState {
  const off = mergeDownMachineObservations(state.off, seen, new Date().toISOString());
  const isOff = (id: string | undefined) =>
    [...off, ...(seen.retiring ?? [])].some(({ instanceId }) => instanceId === id);
  // A director that could not be replaced while it was stopped can still be restored once it is lost.
  const awaitsRestore = (id: string) => id === seen.lostDirector && id !== state.restored?.instanceId;
  const isDown = (id: string): boolean => off.some((one) => one.instanceId === id && isConfirmedDown(one));
  // A failure to replace a running machine must not prevent its repair once EC2 has stopped it.
  const hasJustFailed = (id: string): boolean => state.retiring?.includes(id) === true && isDown(id);
  const failed = Object.fromEntries(
    Object.entries(state.failed).filter(([id]) => isOff(id) && !awaitsRestore(id) && !hasJustFailed(id)),
  );
  return {
    ...state,
    createdAt: seen.createdAt,
    off,
    retiring: seen.retiring?.map(({ instanceId }) => instanceId).filter((id) => !isDown(id)),
    failed,
    asked: isOff(state.asked) ? state.asked : undefined,
  };
}

/** Child operations keep running if the ZoneWatch workflow ends. */
const parentClosePolicy = ParentClosePolicy.ABANDON;

/** Builds the child workflow options for NodeReplace. `doubt` says why it needs a user's approval, if it does. */
function replacement(
  { zone, environment, bucket, approvedBy }: ZoneWatchState,
  off: DownMachine,
  doubt?: string,
) {
  const { machine, instanceId, since, state, soleRepair } = off;
  const isDown = state !== RETIRING_STATE;
  const restart = soleRepair === 'restart' && !['shutting-down', 'terminated'].includes(state);
  const input: StartInput<'NodeReplace'> = {
    zone,
    environment,
    bucket,
    machine,
    instanceId,
    actor: zoneWatchInitiatorName(zone),
    reason: `${machineStateText(off)}${isDown ? ` since ${since}` : ''}; ${doubt ?? `${approvedBy} approved automatic replacement`}`,
    // The pods of a machine that is down are already lost.
    force: isDown,
    onlyOff: isDown,
    ...(restart && { restart }),
    questionDeadlineMs: HOUR,
    ...(state === UNRESPONSIVE_STATE ? { orSilent: true } : {}),
    ...(doubt === undefined ? {} : { doubt }),
  };
  const staticSummary = `${restart ? 'Restart' : 'Replace'} ${machine}, which is ${state}`;
  return { workflowId: `replace-${zone}-${machine}`, args: [input], parentClosePolicy, staticSummary };
}

/** Builds the child workflow options for EtcdRestore. A second restore within a day needs a user's approval. */
function restoration(
  { zone, environment, bucket, approvedBy, restored }: ZoneWatchState,
  { machine, instanceId, since }: DownMachine,
  givenDoubt?: string,
) {
  const isRepeated = restored !== undefined && Date.now() - Date.parse(restored.at) < DAY;
  const doubt = givenDoubt ?? (isRepeated ? `a restore was already started at ${restored.at}` : undefined);
  const input: StartInput<'EtcdRestore'> = {
    zone,
    environment,
    bucket,
    backup: 'latest',
    onlyIfLost: instanceId,
    actor: zoneWatchInitiatorName(zone),
    reason: `${machine} is down since ${since}, and its disk is lost; ${doubt ?? `${approvedBy} approved automatic restores`}`,
    questionDeadlineMs: HOUR,
    ...(doubt === undefined ? {} : { doubt }),
  };
  const staticSummary = `Restore etcd, because ${machine} and its disk are lost`;
  return { workflowId: `restore-${zone}`, args: [input], parentClosePolicy, staticSummary };
}

type Loss = Pick<MachineStates, 'lostDirector'>;

/** Chooses the operation that repairs a failed machine, and what the watch remembers about having started it. */
function repairOf(state: ZoneWatchState, off: DownMachine, { lostDirector }: Loss, doubt?: string) {
  if (lostDirector !== off.instanceId)
    return { type: 'NodeReplace', options: replacement(state, off, doubt), remembered: {} };
  const restored = { instanceId: off.instanceId, at: new Date().toISOString() };
  return { type: 'EtcdRestore', options: restoration(state, off, doubt), remembered: { restored } };
}

/** Applies the outcome of a machine replacement to ZoneWatch's state, which might have changed during the replacement. */
type ReplacementOutcome = (state: ZoneWatchState) => ZoneWatchState;

/** Replaces or restores a failed machine. A failure is recorded and not retried, since each retry would add a machine. */
async function replaceFailedMachine(
  state: ZoneWatchState,
  off: DownMachine,
  loss: Loss = {},
): Promise<ReplacementOutcome> {
  const { type, options, remembered } = repairOf(state, off, loss);
  // A failed replacement counts toward the limit too, since it may have left an extra machine.
  const done = [...state.done, new Date().toISOString()].slice(-state.most);
  try {
    await executeChild(type, options);
    return (then) => ({ ...then, ...remembered, done });
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    // A replacement that was preempted before it added a machine has not failed, and is started again.
    if (new RegExp(`(was undone|was created) \\(.*${PREEMPTION_REASON}`).test(reasonOf(error)))
      return (then) => then;
    // Delay the first question by an hour: the operation that asks uses the workflow id that a manual repair needs.
    const asked = isPatched('watch-asks-after-failure') && { asked: off.instanceId, askedAt: Date.now() };
    // If a user has already started this replacement, it does not count toward the limit on automatic replacements.
    const isStartedByUser = error.name === 'WorkflowExecutionAlreadyStartedError';
    return (then) => ({
      ...then,
      ...remembered,
      ...asked,
      ...(isStartedByUser ? {} : { done }),
      failed: { ...then.failed, [off.instanceId]: reasonOf(error) },
    });
  }
}

/**
 * Starts a replacement or restore that waits for a user's approval, and again each time that its question has expired.
 * A failure to start it is ignored,
 * because a replacement with the same workflow id might already be running.
 */
async function requestApproval(
  state: ZoneWatchState,
  off: DownMachine,
  doubt: string,
  loss: Loss,
): Promise<ZoneWatchState> {
  if (state.asked === off.instanceId && (untilNextQuestionMs(state) > 0 || !isPatched('watch-keeps-asking')))
    return state;
  const { type, options, remembered } = repairOf(state, off, loss, doubt);
  await startChild(type, options).catch(activityFailureReason);
  return { ...state, ...remembered, asked: off.instanceId, askedAt: Date.now() };
}

/** The question is open for an hour, and its operation needs a moment to end. */
const untilNextQuestionMs = ({ askedAt = 0 }: ZoneWatchState): number =>
  Math.max(0, askedAt + HOUR + 2 * MINUTE - Date.now());
