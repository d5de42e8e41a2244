/**
 * UpdateZone: makes a zone match its zone file.
 *
 * 1. Launch missing borders: see `update-borders.ts`. Back up etcd, if the plan says so.
 *    Change routes and published keys: see `outside-access.ts`.
 *    If the Kubernetes version changes, replace the first director next: see `upgrade-kubernetes.ts`.
 * 2. Change in place: node labels, tags, the ZoneWatch workflow, the recorded spec, security groups, the load balancer.
 * 3. Join, replace and remove machines one at a time. Additional workers join in concurrent batches.
 *    Worker nodes are replaced in waves (`node/replace-wave.ts`), after the outdated ones are tainted. Undo: untaint them.
 *    After each wave, the workloads that were healthy must be healthy again. Until then the zone manifest names the wave.
 * 4. Encrypt the stored Secrets, if the zone file turns that on: see `shared/encrypt-secrets.ts`.
 * 5. Apply changed `resources`, and revoke what the old settings needed: see `update-settings.ts`.
 *
 * In a zone with pools that scale, a long wait for workloads gives up the zone lock, because their pods may need a node.
 * A slow drain, join or backup, or a question, keeps the lock but lets pools grow: see `node/allow-scale-ups.ts`.
 * With a maintenance window, the update waits without the zone lock before steps 1 and 4, and before each machine or wave.
 * If a repair or a pool has changed the machines meanwhile, it plans its machine changes again: see `update-window.ts`.
 *
 * On failure only the current label change, machine or batch is rolled back. Finished changes are kept. If no new director
 * has worked yet, the zone manifest gets the directors' previous settings back.
 * For a zone's only director or border, see `node/replace-only-machine.ts`.
 */
import { MINUTE } from '../../domain/durations.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import { withEncryptSecrets } from '../../domain/plans/zone/encrypt-secrets.ts';
import type { ZoneUpdatePlanSummary } from '../../domain/plans/zone/update.ts';
import { WORKER_NODE_BATCH_SIZE } from '../../domain/plans/zone/waves.ts';
import type { Operation, RollbackOutcome } from '../runtime/operation.ts';
import { runChildOperation } from '../runtime/child-operations.ts';
import { storePlanAndReturnSummary, readPlanItem, readPlanSection } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import {
  continueAsNewIfHistoryIsLong,
  isHistoryLong,
  collapseFinishedSteps,
} from '../runtime/continue-as-new.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import { allowingScaleUps, allowingScaleUpsWhileAsking } from '../node/allow-scale-ups.ts';
import { EveryMachineMustJoin } from '../node/join/every-machine.ts';
import { MAX_HISTORY_EVENTS_BEFORE_JOIN } from '../node/join/join.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { changeRules, finishSettingsUpdate, startSettingsUpdate } from './update-settings.ts';
import { relabelNode } from '../node/label-node.ts';
import { joinMachine, joinWorkerNodes } from '../node/node-join.ts';
import { alreadyReplaced, describeMachine } from '../node/remove-machine.ts';
import { replaceMachineInPlace } from '../node/replace-in-slot.ts';
import { finishEncryptingSecrets, startEncryptingSecrets } from '../shared/encrypt-secrets.ts';
import { setWayBackAfterUpgrade, upgradeFirstDirector } from './upgrade-kubernetes.ts';
import { applyBackupsChange } from '../shared/backup-settings.ts';
import { updateOutsideAccess } from './outside-access.ts';
import type { WorkloadBaseline } from '../../domain/zone/kubernetes/workload-baseline.ts';
import {
  areWorkloadsHealthySoon,
  readWorkloadBaseline,
  taintOutdatedNodes,
  untaintNodes,
  waitForWorkloads,
} from '../node/protect-workloads.ts';
import { forgetUndoneMachines, replaceWave, type WaveProgress } from '../node/replace-wave.ts';
import { closedUntil, waitForWindow } from '../runtime/maintenance-window.ts';
import { checkEarlierWave, recordUncheckedWave } from './unchecked-wave.ts';
import { beginInWindow, replan, replanAfter } from './update-window.ts';
import { removeMachine } from '../node/node-remove.ts';
import type { UpdateZoneResult } from '../../domain/operations/zone.ts';
import { replacesOnlyDirector } from '../../domain/plans/node/fallback.ts';
import { registerDeferredBorders } from '../node/border.ts';
import { concernsBorders, launchMissingBorders, replaceBorder } from './update-borders.ts';
import { replaceOnlyMachine } from '../node/replace-only-machine.ts';
import { hasScalingPool } from '../../domain/zone/spec/pool-size.ts';
import { poolWatchesOf } from '../../domain/plans/zone/watches.ts';

type Input = InputOf<'UpdateZone'>;

/** Progress through the plan, carried across continue-as-new. Each machine change is independent of the others. */
interface Checkpoint {
  readonly outline: ZoneUpdatePlanSummary;
  readonly done: number;
  /** Number of nodes relabelled so far. Present only until the in-place changes are finished. */
  readonly labelled?: number;
  /** True if the outdated worker nodes may be tainted. */
  readonly isTainted?: boolean;
  /** True if a pool has grown, or a repair has run, since the machine changes were planned. */
  readonly mayHaveNewNodes?: boolean;
  /** Present in the middle of a wave. */
  readonly wave?: WaveProgress & { readonly baseline: WorkloadBaseline };
}

type Update = Operation<Checkpoint>;

/** Set once this run has tainted or untainted nodes. Each workflow has its own copy of this module. */
let taintedInThisRun: boolean | undefined;

const isTainted = (operation: Update): boolean =>
  taintedInThisRun ?? operation.checkpoint?.isTainted ?? false;

/** True while the zone manifest has settings that no director has run with. A repair or a restore would launch one with them. */
let hasUntriedSettings = false;

const checkpoint = (operation: Update, state: Checkpoint, events?: number): Promise<void> =>
  continueAsNewIfHistoryIsLong(
    operation,
    {
      ...state,
      ...(isTainted(operation) && { isTainted: true }),
      ...(operation.mayHaveNewNodes && { mayHaveNewNodes: true }),
    },
    events,
  );

export const updateZone = (raw: unknown): Promise<UpdateZoneResult> =>
  runOperation(operations.UpdateZone, raw, {
    async plan(operation, input) {
      const plan = await storePlanAndReturnSummary(operation, 'UpdateZone', input);
      return { plan, hash: plan.hash, action: `update ${plan.domain} to match its zone file` };
    },
    apply: async (operation, input, plan) => update(operation, input, await begin(operation, input, plan)),
    resume(operation: Update, input, progress) {
      operation.mayHaveNewNodes ||= progress.mayHaveNewNodes ?? false;
      return update(operation, input, progress);
    },
    afterFailure: cleanUp,
  });

async function update(
  operation: Update,
  input: Input,
  { outline: first, done, labelled, wave }: Checkpoint,
): Promise<UpdateZoneResult> {
  if (first.kubernetes !== undefined) setWayBackAfterUpgrade(operation, input.zone, first.kubernetes);
  if (first.changesOutside && labelled !== undefined && operation.checkpoint === undefined)
    await checkpoint(operation, { outline: first, done, labelled });
  if (labelled !== undefined)
    await askingAtStart(operation, first, () =>
      changeInPlace(operation, input, { outline: first, done }, labelled),
    );
  // A new node can have the old settings even if no machine change is left, such as in a pool that was empty.
  const mustPlan = labelled !== undefined && operation.mayHaveNewNodes && poolsMayGrowAtStart(first);
  const rest = mustPlan ? await planRestAgain(operation, input, { outline: first, done }) : first;
  const outline = await changeMachines(operation, input, { outline: rest, done, ...(wave && { wave }) });
  const { moves } = outline;
  if (outline.encryption !== undefined || outline.changesSettings) {
    await checkpoint(operation, { outline, done: moves.length });
    await continueInWindow(operation, input, { outline, done: moves.length });
  }
  if (outline.encryption !== undefined)
    await allowingScaleUpsWhileAsking(operation, () => finishEncryptingSecrets(operation, input));
  if (outline.changesSettings)
    await allowingScaleUpsWhileAsking(operation, () => finishSettingsUpdate(operation, input));
  return {
    zone: input.zone,
    joined: moves.flatMap(({ join = [] }) => join),
    removed: moves.flatMap(({ remove = [] }) => remove),
  };
}

/**
 * Until the new spec is recorded, a new node gets the old labels, tags and security groups. The update changes labels and tags
 * only once, and EC2 cannot delete a security group that a node uses.
 */
const poolsMayGrowAtStart = ({
  changesPoolLabels,
  tags,
  deletesSecurityGroup,
}: ZoneUpdatePlanSummary): boolean => !changesPoolLabels && tags === undefined && !deletesSecurityGroup;

/** Runs a step from before the new spec is recorded, and lets pools grow during its questions if that is safe. */
const askingAtStart = (
  operation: Update,
  outline: ZoneUpdatePlanSummary,
  step: () => Promise<void>,
): Promise<void> => (poolsMayGrowAtStart(outline) ? allowingScaleUpsWhileAsking(operation, step) : step());

/** Returns the summary of the plan that has run. */
async function changeMachines(
  operation: Update,
  input: Input,
  { outline, done, wave }: Checkpoint,
): Promise<ZoneUpdatePlanSummary> {
  let at = done;
  if (wave) ({ outline, done: at } = await replaceWorkerNodes(operation, input, { outline, done, wave }));
  while (at < outline.moves.length) {
    if (operation.mayHaveNewNodes) outline = await planRestAgain(operation, input, { outline, done: at });
    const isBatch = addedAt(outline, at) > 1;
    if (at > done || isBatch) {
      collapseFinishedSteps(operation, `${at} of ${outline.moves.length} machines match the zone file`);
      await checkpoint(
        operation,
        { outline, done: at },
        isBatch ? MAX_HISTORY_EVENTS_BEFORE_JOIN : undefined,
      );
    }
    if (input.window !== undefined) outline = await continueInWindow(operation, input, { outline, done: at });
    if (at === outline.moves.length) break;
    if (operation.mayHaveNewNodes) continue;
    if (isInWave(outline, at))
      ({ outline, done: at } = await replaceWorkerNodes(operation, input, { outline, done: at }));
    else at += await changeNextMachines(operation, input, outline, at);
  }
  // Every tainted node is gone.
  taintedInThisRun = false;
  return outline;
}

/**
 * A repair can pass at any moment, so the flag is cleared before the planning that accounts for it. `done` is absent if the
 * update has changed nothing yet.
 */
async function planRestAgain(
  operation: Update,
  input: Input,
  { outline, done }: Pick<Checkpoint, 'outline'> & { readonly done?: number | undefined },
): Promise<ZoneUpdatePlanSummary> {
  operation.mayHaveNewNodes = false;
  const fresh = await replan(operation, input, done);
  const { kubernetes, missingBorders } = done === undefined ? fresh : outline;
  const revised = { ...fresh, kubernetes, missingBorders };
  return operation.mayHaveNewNodes ? planRestAgain(operation, input, { outline: revised, done }) : revised;
}

/** Runs the machine change at index `at`, or the batch of added worker nodes that starts there. Returns how many changes it has run. */
async function changeNextMachines(
  operation: Update,
  input: Input,
  outline: ZoneUpdatePlanSummary,
  at: number,
): Promise<number> {
  const added = addedAt(outline, at);
  const { join, remove } = outline.moves[at]!;
  const run = () => runMove(operation, input, outline, at);
  if (added > 1) await addWorkerNodes(operation, input, outline, at, added);
  else if (roleOfMachine(join ?? remove) === 'worker') await run();
  else await allowingScaleUpsWhileAsking(operation, run);
  return added;
}

async function cleanUp(operation: Update, input: Input, end: RollbackOutcome): Promise<void> {
  const wave = operation.checkpoint?.wave;
  if (wave) await forgetUndoneMachines(operation, input, wave, end);
  if (isTainted(operation)) await untaintNodes(operation, input.zone);
  if (hasUntriedSettings && !end.kept) await recordPreviousSettings(operation, input);
}

async function recordPreviousSettings(operation: Update, input: Input): Promise<void> {
  await operation.despiteEnding(async () => {
    const { previous } = await readPlanSection(operation, 'UpdateZone', 'fallback');
    await createManifestEditor(operation, input).specify(previous.spec, previous.imageId);
  });
  operation.wayBack =
    'No new director has worked, so the zone manifest has the previous settings of the directors again. Run "zonewright zone update" with a corrected or the previous zone file.';
}

/** True if the first new director is among the machine changes from `at`, and its settings are recorded before it works. */
const triesSettings = ({ fallbackMove = -1, kubernetes }: ZoneUpdatePlanSummary, at: number): boolean =>
  at <= fallbackMove && kubernetes?.firstMoves === undefined;

const isInWave = ({ waves = [] }: ZoneUpdatePlanSummary, at: number): boolean =>
  waves.some(({ from, to }) => from <= at && at < to);

/** Runs the wave that starts after `done` machine changes, and checks the workloads. */
async function replaceWorkerNodes(
  operation: Update,
  input: Input,
  { outline, done, wave }: Checkpoint,
): Promise<Checkpoint> {
  const { waves = [], moves, hash } = outline;
  const baseline = wave?.baseline ?? (await baselineOfWave(operation, input, { outline, done }));
  if (!isTainted(operation)) {
    taintedInThisRun = true;
    await taintOutdatedNodes(
      operation,
      input.zone,
      moves.slice(done).flatMap(({ remove = [] }) => remove),
    );
  }
  const index = waves.findIndex(({ from }) => from === done);
  const size = waves[index] ? waves[index].to - done : 1;
  const joined = moves.slice(done, done + size).flatMap(({ join = [] }) => join);
  if (!wave) await recordUncheckedWave(operation, input, { joined, baseline });
  if (size > 1)
    await replaceWave(operation, input, { index, size, hash }, wave, (progress, events) =>
      checkpoint(operation, { outline, done, wave: { ...progress, baseline } }, events),
    );
  else await runMove(operation, input, outline, done);
  // A node that keeps its data volume joins last, and must stay if the check fails.
  if (moves[done]?.join === moves[done]?.remove) operation.commit(`${moves[done]?.join} has joined`);
  const next = { outline, done: done + size };
  if (!hasScalingPool(input.spec)) await waitForWorkloads(operation, input, baseline);
  else if (!(await areWorkloadsHealthySoon(operation, input, baseline)))
    return { ...next, outline: await waitForWorkloadsWithoutLock(operation, input, next, baseline) };
  await recordUncheckedWave(operation, input);
  return next;
}

const waitForWorkloadsWithoutLock = (
  operation: Update,
  input: Input,
  progress: Checkpoint,
  baseline: WorkloadBaseline,
): Promise<ZoneUpdatePlanSummary> =>
  pauseBetweenMachines(operation, input, progress, () =>
    replanAfter(operation, input, progress.done, async () => {
      await operation.withoutLock(() => waitForWorkloads(operation, input, baseline));
      await createManifestEditor(operation, input).hold();
      await recordUncheckedWave(operation, input);
    }),
  );

/** Notes which workloads are healthy. Before the first wave, the workloads that stopped an earlier update must have recovered. */
async function baselineOfWave(operation: Update, input: Input, { outline, done }: Checkpoint) {
  const baseline = await readWorkloadBaseline(operation, input.zone);
  if (!outline.checksEarlierWave || done !== outline.waves?.[0]?.from) return baseline;
  await checkEarlierWave(operation, input);
  return readWorkloadBaseline(operation, input.zone);
}

async function begin(operation: Update, input: Input, approved: ZoneUpdatePlanSummary): Promise<Checkpoint> {
  const revised =
    input.window === undefined ? undefined : await beginInWindow(operation, input, input.window);
  let outline = revised ?? approved;
  if (operation.mayHaveNewNodes) outline = await planRestAgain(operation, input, { outline });
  const done = await launchMissingBorders(operation, input, outline);
  const backup = outline.backsUp
    ? await backUpEtcd(operation, input, poolsMayGrowAtStart(outline))
    : undefined;
  const { changesOutside, encryption } = outline;
  if (changesOutside) await askingAtStart(operation, outline, () => updateOutsideAccess(operation, input));
  if (encryption !== undefined)
    await askingAtStart(operation, outline, () => startEncryptingSecrets(operation, input, encryption));
  if (outline.kubernetes?.firstMoves === undefined) return { outline, done, labelled: 0 };
  const upgrade = outline.kubernetes;
  if (operation.mayHaveNewNodes) outline = await planRestAgain(operation, input, { outline, done });
  const firstMoves = outline.moves.findIndex(({ join }) => roleOfMachine(join) === 'director') + 1;
  const kubernetes = { ...upgrade, firstMoves, backup };
  await upgradeFirstDirector(operation, input, kubernetes, done, (at, onceUp) =>
    askingAtStart(operation, outline, () => runMove(operation, input, outline, at, onceUp)),
  );
  return { outline: { ...outline, kubernetes }, done: firstMoves, labelled: 0 };
}

/** If the window has closed, waits for the next one. Returns the plan's summary, which may have other machine changes. */
async function continueInWindow(
  operation: Update,
  input: Input,
  { outline, done }: Checkpoint,
): Promise<ZoneUpdatePlanSummary> {
  const { window } = input;
  const opensMs = window === undefined ? undefined : await closedUntil(operation, window);
  if (window === undefined || opensMs === undefined) return outline;
  return pauseBetweenMachines(operation, input, { outline, done }, () =>
    replanAfter(operation, input, done, () => waitForWindow(operation, window, opensMs)),
  );
}

/** @param wait gives up the zone lock for a while, and returns a new summary if it had to plan the rest again */
async function pauseBetweenMachines(
  operation: Update,
  input: Input,
  { outline, done }: Checkpoint,
  wait: () => Promise<ZoneUpdatePlanSummary | undefined>,
): Promise<ZoneUpdatePlanSummary> {
  operation.commit(`${done} of ${outline.moves.length} machine changes are finished`);
  // An abort could not remove the taints without the lock.
  if (isTainted(operation)) await taintOutdatedNodes(operation, input.zone, []);
  taintedInThisRun = false;
  // An abort could not change the zone manifest without the lock either.
  hasUntriedSettings = false;
  const revised = await wait();
  if ((revised ?? outline).moves.slice(done).some(({ remove }) => roleOfMachine(remove) === 'director'))
    await backUpEtcd(operation, input, true);
  await createManifestEditor(operation, input).hold();
  // Only the workflow knows the backup from before a Kubernetes upgrade.
  return revised ? { ...revised, kubernetes: outline.kubernetes } : outline;
}

/** The backup asks its own questions, which the update sees only as a long wait. */
const SLOW_BACKUP = { afterMs: 5 * MINUTE };

/** Takes and proves a backup, and returns its name. */
async function backUpEtcd(
  operation: Update,
  { zone, bucket }: Input,
  poolsMayGrow: boolean,
): Promise<string> {
  const backUp = () =>
    runChildOperation(operation, {
      type: 'EtcdBackupRestore',
      id: `backup-${zone}-before-update`,
      what: 'back up etcd',
      input: { zone, bucket },
    });
  const result = await (poolsMayGrow ? allowingScaleUps(operation, SLOW_BACKUP, backUp) : backUp());
  return (result as { readonly backup: string }).backup;
}

/**
 * Makes the changes that replace no machine. Labels, tags and ZoneWatch settings are changed before the new spec is
 * recorded, because they are planned from the difference to the old spec: after a failure, the next update finishes them.
 */
async function changeInPlace(
  operation: Update,
  input: Input,
  { outline, done }: Checkpoint,
  labelled: number,
): Promise<void> {
  const { zone, environment } = input;
  const { tags, labels = 0 } = outline;
  const manifest = createManifestEditor(operation, input);
  await manifest.hold();
  for (let at = labelled; at < labels; at++) {
    if (at > labelled && isHistoryLong()) await checkpoint(operation, { outline, done, labelled: at });
    await relabelNode(operation, manifest, await readPlanItem(operation, 'UpdateZone', 'labels', at));
  }
  if (tags !== undefined)
    await operation.passCommitPoint("the zone's tags are changed", () =>
      operation.mutate['zone.tagged']({ zone, environment, tags }, "changing the zone's tags"),
    );
  if (outline.watch !== undefined) {
    const watched = { zone, selfReplace: input.spec.selfReplace, approvedBy: input.actor };
    await operation.passCommitPoint(outline.watch, () =>
      operation.mutate['zone.watched'](watched, 'updating the zone watch (automatic machine replacement)'),
    );
  }
  const { backups } = outline;
  if (backups !== undefined)
    await operation.passCommitPoint('the backup settings are changed', () =>
      applyBackupsChange(operation, input, backups),
    );
  // `launchMissingBorders` has begun the update of the settings, and changed the borders' rules.
  const isPrepared = outline.missingBorders !== undefined;
  if (outline.changesSettings && !isPrepared) await startSettingsUpdate(operation, input);
  hasUntriedSettings = triesSettings(outline, done);
  await manifest.specify(withEncryptSecrets(input.spec, outline.encryptSecrets), input.imageId);
  for (const { name, activity } of poolWatchesOf(input.spec))
    await operation.mutate[activity]({ zone }, `starting the ${name}`);
  await changeRules(operation, manifest, outline.rules ?? 0, (one) => !(isPrepared && concernsBorders(one)));
}

/** Returns how many added worker nodes join together from index `at`, or 1 for any other machine change. */
const addedAt = ({ adds }: ZoneUpdatePlanSummary, at: number): number =>
  adds !== undefined && at >= adds.from && at < adds.to ? Math.min(WORKER_NODE_BATCH_SIZE, adds.to - at) : 1;

async function addWorkerNodes(
  operation: Update,
  input: Input,
  { hash }: ZoneUpdatePlanSummary,
  from: number,
  count: number,
) {
  const read = Array.from({ length: count }, (_, at) =>
    readPlanItem(operation, 'UpdateZone', 'moves', from + at),
  );
  const joins = (await Promise.all(read)).flatMap(({ join }) => (join ? { ...join, hash } : []));
  await joinWorkerNodes(EveryMachineMustJoin.ofPlans(operation, input, joins));
}

/** Runs one machine change. After the last director's, it registers the borders that were launched without directors. */
async function runMove(
  operation: Update,
  input: Input,
  outline: ZoneUpdatePlanSummary,
  at: number,
  onceUp?: () => Promise<void>,
): Promise<void> {
  await changeMachine(operation, input, outline, at, onceUp);
  const isLastDirector = at === outline.moves.findLastIndex(({ join }) => roleOfMachine(join) === 'director');
  if (outline.missingBorders?.directorsDown && isLastDirector)
    await registerDeferredBorders(operation, createManifestEditor(operation, input), input);
}

/** Joins, removes or replaces one machine. A replacement joins first, unless it reuses the old machine's address. */
async function changeMachine(
  operation: Update,
  input: Input,
  outline: ZoneUpdatePlanSummary,
  at: number,
  onceUp?: () => Promise<void>,
): Promise<void> {
  hasUntriedSettings = triesSettings(outline, at);
  const move = await readPlanItem(operation, 'UpdateZone', 'moves', at);
  const { join, remove, inSlot } = move;
  const fallsBack = at === outline.fallbackMove && replacesOnlyDirector(move) && input.onFailure !== 'keep';
  if (join && remove && fallsBack) return replaceOnlyDirector(operation, input, { join, remove }, onceUp);
  if (join && remove?.role === 'border' && inSlot)
    return replaceBorder(operation, input, outline, { join, remove, inSlot });
  if (join && remove && inSlot) {
    await replaceMachineInPlace(
      operation,
      input,
      { join, remove, inSlot },
      await describeMachine(operation, input, remove),
    );
    hasUntriedSettings = false;
    return;
  }
  if (join !== undefined) {
    await joinMachine(operation, input, join);
    hasUntriedSettings = false;
    operation.commit(`${join.machine.name} has joined`);
  }
  if (remove === undefined) return;
  const successor = !join && remove.role === 'director' ? outline.moves[at + 1]?.join : undefined;
  const found = await describeMachine(operation, input, remove);
  await removeMachine(operation, input, remove, join ? alreadyReplaced(found) : found, successor);
}

async function replaceOnlyDirector(
  operation: Update,
  input: Input,
  { join, remove }: Pick<ReplacePlan, 'join' | 'remove'>,
  onceUp?: () => Promise<void>,
): Promise<void> {
  const { relaunches } = await readPlanSection(operation, 'UpdateZone', 'fallback');
  await replaceOnlyMachine(operation, input, {
    join,
    remove,
    found: await describeMachine(operation, input, remove),
    relaunches,
    onceUp: async () => {
      hasUntriedSettings = false;
      await onceUp?.();
    },
    beforeRelaunch: async ({ spec, imageId }, manifest) => {
      await manifest.specify(spec, imageId);
      hasUntriedSettings = false;
    },
    wayOn:
      'The zone manifest has these settings. Correct the zone file, and run "zonewright zone update" again.',
  });
}
