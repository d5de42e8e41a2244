import {
  continueAsNew,
  executeChild,
  ParentClosePolicy,
  patched,
  setWorkflowOptions,
  sleep,
  startChild,
  TemporalFailure,
  upsertSearchAttributes,
} from '@temporalio/workflow';
import { DAY, HOUR } from '../../domain/durations.ts';
import type { StartInput } from '../../domain/operations.ts';
import { watcher } from '../../domain/operations/row.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { seesNodes } from '../../domain/zone/state/health.ts';
import { judge, stillOff, type Judgement } from '../../domain/zone/operations/watch.ts';
import {
  knownOf,
  SILENT,
  stateText,
  troubled,
  type MachineOff,
  type MachinesSeen,
} from '../../domain/zone/state/witnesses.ts';
import { isLong } from '../runtime/continue-as-new.ts';
import { lookAtMachines, reasonOrThrow, Sight, troubleMs } from './watch-checks.ts';
import { parsed, say, sayNews, watchedOf, type WatchState } from './watch-state.ts';

/** Events of a run, about five hours of them. */
const LONGEST = 400;

/**
 * Watches a zone for as long as there is one. A machine that EC2 says is off, or that two witnesses call silent, and that stays so,
 * is replaced by an ordinary operation, under the approval that a person gave when the watch began.
 */
export const zoneWatch = async (raw: unknown): Promise<void> => {
  const first = parsed(raw);
  upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [first.zone] });
  const last = await (patched('two-witnesses') ? watch(first) : watchByEc2Alone(first));
  if (last !== undefined) await continueAsNew<typeof zoneWatch>(last);
};

/** It goes on for as long as its zone, so with each release: what changes in it is behind `patched()`. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, zoneWatch);

/** @returns what the next run begins with; nothing once the zone is no more */
async function watch(state: WatchState): Promise<WatchState | undefined> {
  const sight = new Sight(state);
  for (let judged: Judgement = {}; !isLong(LONGEST);) {
    await sight.next(judged.againMs);
    const { machines: seen, cluster } = sight;
    if (typeof seen !== 'object') {
      judged = {};
      sayNews(watchedOf(state, `its machines cannot be looked at: ${seen}`));
      continue;
    }
    if (isOver(state, seen)) return undefined;
    // Who was silent in the run before is not taken for healed because no border has spoken yet.
    if (cluster === undefined && state.off.some((one) => one.state === SILENT)) continue;
    const { health } = sight;
    state = lookedAt(state, { ...seen, off: troubled(seen, health) });
    const isBlind = !health || !seesNodes(health);
    judged = judge(state, { ...seen, off: state.off, isBlind }, state, Date.now());
    sayNews(watchedOf(state, judged.because, sight.unhealthy));
    // What was seen before a replacement says nothing about the zone afterwards: the next run looks anew.
    if (judged.replace !== undefined) return replaceInSight(state, sight, judged.replace);
    if (judged.ask !== undefined) state = await ask(state, judged.ask, judged.because ?? '');
    state = await compareWhenDue(state);
  }
  return state;
}

/** One at a time. What else breaks meanwhile is reported, and its time counts from then. */
async function replaceInSight(state: WatchState, sight: Sight, off: MachineOff) {
  if (!patched('looks-while-it-replaces')) {
    sight.close();
    return (await replace(state, off))(state);
  }
  // The last look may be an hour old, or of a database that was restored.
  const now = await lookAtMachines(state, [], 0).catch(reasonOrThrow);
  if (typeof now === 'string') return sleep(troubleMs(1)).then(() => state);
  if (isOver(state, now)) return undefined;
  let hasEnded = false;
  const replacing = replace(state, off).finally(() => {
    hasEnded = true;
    sight.wake();
  });
  // The run cannot end before its child, which may wait for days in a zone that changes all the time.
  for (; !hasEnded && !isLong(2 * LONGEST); await sight.next(undefined)) {
    const { machines: seen, health } = sight;
    if (typeof seen === 'object' && seen.active)
      state = lookedAt(state, { ...seen, off: troubled(seen, health) });
    sayNews(watchedOf(state, `${off.machine} is being replaced`, sight.unhealthy));
  }
  sight.close();
  return (await replacing)(state);
}

/** A run that began before there were witnesses ends as it began, and soon: each of its looks is brief from now on. */
async function watchByEc2Alone(state: WatchState): Promise<WatchState | undefined> {
  while (!isLong(LONGEST)) {
    const seen = await lookAtMachines(state, knownOf(state), 10_000).catch(reasonOrThrow);
    if (typeof seen === 'string') {
      say(watchedOf(state, `its machines cannot be looked at: ${seen}`));
      await sleep('5 minutes', { summary: 'machines cannot be looked at' });
      continue;
    }
    if (isOver(state, seen)) return undefined;
    state = lookedAt(state, seen);
    const judged = judge(state, { machines: seen.machines, off: state.off }, state, Date.now());
    say(watchedOf(state, judged.because));
    if (judged.replace === undefined) continue;
    state = (await replace(state, judged.replace))(state);
    if (judged.replace.instanceId in state.failed) await sleep('1 minute');
  }
  return state;
}

const isOver = ({ createdAt }: WatchState, seen: MachinesSeen): boolean =>
  !seen.active || seen.createdAt !== (createdAt ?? seen.createdAt);

/** Why a machine was not replaced, and that people were asked about it, counts for as long as it is off. */
function lookedAt(state: WatchState, seen: MachinesSeen): WatchState {
  const off = stillOff(state.off, seen, new Date().toISOString());
  const isOff = (id: string | undefined) => off.some(({ instanceId }) => instanceId === id);
  const failed = Object.fromEntries(Object.entries(state.failed).filter(([id]) => isOff(id)));
  return {
    ...state,
    createdAt: seen.createdAt,
    off,
    failed,
    asked: isOff(state.asked) ? state.asked : undefined,
  };
}

// What a watch starts: ordinary operations, which go on without it.

const parentClosePolicy = ParentClosePolicy.ABANDON;

/** @param doubt why a person has to agree */
function replacement({ zone, environment, bucket, approvedBy }: WatchState, off: MachineOff, doubt?: string) {
  const { machine, instanceId, since, state } = off;
  const input: StartInput<'NodeReplace'> = {
    zone,
    environment,
    bucket,
    machine,
    instanceId,
    actor: watcher(zone),
    reason: `${stateText(off)} since ${since}; ${doubt ?? `${approvedBy} lets the watch replace it`}`,
    // What ran there is gone already.
    force: true,
    onlyOff: true,
    questionDeadlineMs: HOUR,
    ...(state === SILENT ? { orSilent: true } : {}),
    ...(doubt === undefined ? {} : { doubt }),
  };
  const staticSummary = `Replace ${machine}, which is ${state}`;
  return { workflowId: `replace-${zone}-${machine}`, args: [input], parentClosePolicy, staticSummary };
}

/** What the end of a replacement changes in what the watch remembers by then. */
export type Replaced = (state: WatchState) => WatchState;

/** What failed is left to people: trying it again would only join more machines. */
export async function replace(state: WatchState, off: MachineOff): Promise<Replaced> {
  // One that failed may have left a machine more than there was.
  const done = [...state.done, new Date().toISOString()].slice(-state.most);
  try {
    await executeChild('NodeReplace', replacement(state, off));
    return (then) => ({ ...then, done });
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    // One that a person has started is not counted.
    const isTheirs = error.name === 'WorkflowExecutionAlreadyStartedError';
    return (then) => ({
      ...then,
      ...(isTheirs ? {} : { done }),
      failed: { ...then.failed, [off.instanceId]: reasonOf(error) },
    });
  }
}

/** Once for a machine, by an operation that waits for an approval and holds nothing meanwhile. One of its id may be there already. */
async function ask(state: WatchState, off: MachineOff, doubt: string): Promise<WatchState> {
  if (state.asked === off.instanceId) return state;
  await startChild('NodeReplace', replacement(state, off, doubt)).catch(reasonOrThrow);
  return { ...state, asked: off.instanceId };
}

/** Once a day. What differs fails that operation, so that people are told. */
async function compareWhenDue(state: WatchState): Promise<WatchState> {
  const { zone, environment, bucket, comparedAt = Date.now() } = state;
  if (Date.now() - comparedAt < DAY) return { ...state, comparedAt };
  const input: StartInput<'CheckDrift'> = {
    zone,
    environment,
    bucket,
    actor: watcher(zone),
    onFailure: 'keep',
  };
  const options = { workflowId: `drift-${zone}`, args: [input], parentClosePolicy };
  await startChild('CheckDrift', options).catch(reasonOrThrow);
  return { ...state, comparedAt: Date.now() };
}
