/** The steps of a roll that concern a whole batch. */
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { hasProgress, nextBatch, withoutNode, type RollRecord } from '../../domain/node-roll/record.ts';
import { readNode } from '../cloud/kubernetes/nodes.ts';
import { baselineOf, requireHealthyWorkloads } from '../node/workload-queries.ts';
import { readWorkloads } from '../node/workload-readings.ts';
import { asActivity } from '../runtime/failures.ts';
import { factsOf, listCordonedByRoll, listNodeFacts } from './nodes.ts';
import { releaseUntouchedNodes } from './release.ts';
import { activitySignal, type RollSession } from './session.ts';

/** Before the first node, no workload has been healthy yet. */
const NO_BASELINE = { newestMs: 0, unhealthy: {}, unhealthyText: '' };

export const rollMutations = (session: RollSession) => {
  const { access, store, plan } = session;
  return {
    /** Refuses another plan than the one that this process has shown. */
    'roll.begin': asActivity('begin the roll', async ({ hash }: { readonly hash: string }) => {
      if (hash !== plan.hash)
        throw new ZonewrightError(
          'Conflict',
          `Cannot run plan ${hash.slice(0, 12)}: the command has plan ${plan.hash.slice(0, 12)}`,
        );
      await releaseUntouchedNodes(session, activitySignal());
    }),

    /** Waits for the workloads, the user's checks and the nodes that have returned. Then notes which workloads are healthy. */
    'roll.healthy': asActivity('check the cluster', async ({ steadyMs }: { readonly steadyMs: number }) => {
      const record = await store.read();
      const check = { ...(record.baseline ?? NO_BASELINE), steadyMs };
      const workloads = await requireHealthyWorkloads(access, check, () =>
        requireNodesAndChecks(session, record),
      );
      await store.update((now) => ({ ...now, baseline: baselineOf(workloads) }));
    }),

    /** Records that a user has passed over a check. The present state of the workloads can become the baseline. */
    'roll.passOver': asActivity(
      'record the answer',
      async ({ what, isBaseline }: { readonly what: string; readonly isBaseline: boolean }) => {
        const fresh = isBaseline && { baseline: baselineOf(await readWorkloads(access, activitySignal())) };
        await store.update((now) => ({
          ...now,
          ...fresh,
          question: undefined,
          unchecked: [...new Set([...now.unchecked, what])],
        }));
      },
    ),

    /** Makes these pending nodes the active batch. */
    'roll.take': asActivity('begin the batch', async ({ nodes }: { readonly nodes: readonly string[] }) => {
      const machines = (await listNodeFacts(access, activitySignal())).map(({ machine }) => machine);
      await store.update((now) => {
        if (now.active.length > 0) return now;
        const taken = nextBatch(now, plan.batchSize).filter(({ name }) => nodes.includes(name));
        const active = taken.map((node) => ({ ...node, stage: 'chosen' as const }));
        return { ...now, machines, active, pending: now.pending.filter((node) => !taken.includes(node)) };
      });
    }),

    'roll.finishBatch': asActivity('finish the batch', async (_input: object) => {
      await store.update((now) => {
        const done = now.active.filter(({ stage }) => stage === 'uncordoned');
        return {
          ...done.reduce((rest, { name }) => withoutNode(rest, name), now),
          rolled: now.rolled + done.length,
        };
      });
    }),

    /** Returns the nodes that stay cordoned. */
    'roll.release': asActivity(
      'uncordon the untouched nodes',
      async ({ question }: { readonly question: string | undefined }) => {
        await store.update((now) => ({ ...now, question }));
        const record = await releaseUntouchedNodes(session, activitySignal());
        const { active, pending, skipped, leftCordoned } = record;
        const cordoned = await listCordonedByRoll(access, activitySignal(), leftCordoned);
        return {
          cordoned: cordoned.slice(0, 50),
          endsWithSkips: active.length + pending.length === 0 && skipped.length > 0,
          isUnfinished: hasProgress(record),
        };
      },
    ),
  };
};

/** The checks get the facts of the batch's first node that exists. */
async function requireNodesAndChecks(
  { access, settings, commands, plan }: RollSession,
  record: RollRecord,
): Promise<void> {
  const signal = activitySignal();
  const returned = record.active.flatMap((one) => one.returned ?? []);
  const nodes = await Promise.all(returned.map(({ name }) => readNode(access, name, signal)));
  // An autoscaler may remove a node that is still empty.
  for (const { name, notReady } of nodes.flatMap((node) => (node ? factsOf(node) : [])))
    if (notReady !== undefined) throw new NotYet(`${name} is not ready: ${notReady}`, 2_000);
  if (settings.checks.length === 0) return;
  const name = record.active[0]?.name ?? nextBatch(record, plan.batchSize)[0]?.name ?? '';
  const node = nodes[0] ??
    (name ? await readNode(access, name, signal) : undefined) ?? { metadata: { name } };
  const failures = await Promise.all(settings.checks.map((program) => commands.check(program, node)));
  if (failures.some(Boolean)) throw new NotYet(failures.filter(Boolean).join(', '), 2_000);
}
