/** What a watch starts: ordinary operations, which go on without it. */
import { executeChild, ParentClosePolicy, startChild, TemporalFailure } from '@temporalio/workflow';
import { DAY, HOUR } from '../../domain/durations.ts';
import type { StartInput } from '../../domain/operations.ts';
import { watcher } from '../../domain/operations/row.ts';
import { reasonOf } from '../../domain/reasons/failure.ts';
import { SILENT, stateText, type MachineOff } from '../../domain/zone/witnesses.ts';
import { reasonOrThrow } from './watch-looks.ts';
import type { WatchState } from './watch-state.ts';

const parentClosePolicy = ParentClosePolicy.ABANDON;

/** @param doubt why a person has to agree */
function replacement({ zone, environment, bucket, approvedBy }: WatchState, off: MachineOff, doubt?: string) {
  const { machine, instanceId, since, state } = off;
  const input: StartInput<'NodeReplace'> = {
    ...{ zone, environment, bucket, machine, instanceId, actor: watcher(zone) },
    reason: `${stateText(off)} since ${since}; ${doubt ?? `${approvedBy} lets the watch replace it`}`,
    // What ran there is gone already.
    ...{ force: true, onlyOff: true, questionDeadlineMs: HOUR },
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
export async function ask(state: WatchState, off: MachineOff, doubt: string): Promise<WatchState> {
  if (state.asked === off.instanceId) return state;
  await startChild('NodeReplace', replacement(state, off, doubt)).catch(reasonOrThrow);
  return { ...state, asked: off.instanceId };
}

/** Once a day. What differs fails that operation, so that people are told. */
export async function compareWhenDue(state: WatchState): Promise<WatchState> {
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
