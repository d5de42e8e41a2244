import { withAws } from '../../connections/aws.ts';
import { monthlyCosts } from '../../domain/costs.ts';
import type { ParsedShortInput, InputOf } from '../../domain/operations.ts';
import type { PlannerResult } from '../../domain/plans/planners.ts';
import { directorsNeededForQuorum, type NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import type { Relaunch } from '../../domain/plans/node/fallback.ts';
import { describeControlPlane } from '../../connections/ec2-readers.ts';
import { readPrices } from '../account/prices.ts';
import { durationMs } from '../input/short-input.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { findMachine, describeMachineStates } from '../zones/machines.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import { recheckVersionSkew } from '../zones/skew.ts';
import {
  formatNodeJoinResult,
  formatNodeJoinPlan,
  assertImageAndInstanceTypesAvailable,
  assertQuotaForJoins,
} from './node-join.ts';
import {
  formatNodeRemovalPlan,
  machineDestructionLines,
  formatNodeRemovalResult,
  previewDrain,
} from './node-remove.ts';
import { sameAddressReplacementText } from '../updates/update-plan.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { indexOfPool } from '../../domain/plans/node/join-slot.ts';
import { computePlan } from '../compute-plan.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';

/**
 * Plans the replacement of a machine: a join and a removal in one operation.
 *
 * @throws {ClientError} if the machine does not exist, or the join or the removal would be refused
 */
export async function prepare(
  sources: RequestDependencies,
  { zone, node: name, pool, poolName, force = false, ...options }: ParsedShortInput<'NodeReplace'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'NodeReplace'>> {
  const drainDeadlineMs = durationMs(options, 'drainDeadline', what);
  const { context } = sources;
  const manifest = await findActiveZone(zone, context);
  const prices = await readPrices(context.prices);
  const found = findMachine(manifest, name);
  const { machine, instanceId } = found;
  await assertSupportedZone(context, manifest, 'NodeReplace');
  const together =
    roleOfMachine(machine) === 'director'
      ? directorsNeededForQuorum(
          await withAws(context, (aws) => describeControlPlane(aws, manifest)),
          machine,
        )
      : [];
  const wanted = {
    environment: manifest.environment,
    zone: manifest.zone,
    bucket: context.store.bucket,
    machine,
    instanceId,
    force,
    pool: indexOfPool(manifest, pool, poolName),
    drainDeadlineMs,
    ...(together.length > 0 && { together }),
  };
  const known = { manifest: async () => manifest };
  // A first plan chooses the name of the new machine.
  const draft = await computePlan(context, 'NodeReplace', wanted, known);
  const input = { ...wanted, joining: draft.join.machine.name };
  const { fallback, ...plan } = await computePlan(context, 'NodeReplace', input, known);
  const names = [machine, ...together.map((one) => one.machine)].join(', ');
  const { join, remove, inSlot, hash } = plan;
  const state = await withAws(context, async (aws) => {
    await assertImageAndInstanceTypesAvailable(aws, manifest, [join]);
    // Check quotas only for worker nodes: their replacement is launched before the old machine is terminated.
    if (remove.role === 'worker') await assertQuotaForJoins(aws, sources, manifest, [join]);
    return (await describeMachineStates(aws, [found]))[0]?.state ?? 'unknown';
  });
  const load = await previewDrain(sources, remove);
  const costs = monthlyCosts(join.steps, manifest.region, prices);
  const joinSection = formatNodeJoinPlan(join, costs);
  const removalSection = formatNodeRemovalPlan(manifest, remove, { state }, load);
  const how = inSlot ? sameAddressReplacementText(remove, inSlot, manifest.spec) : 'as a new member of etcd';
  return {
    type: 'NodeReplace',
    id: `replace-${manifest.zone}-${machine}`,
    question: plan.together
      ? `Replace ${names} of ${manifest.domain} with new machines that keep their names, addresses and data?`
      : inSlot
        ? `Replace ${machine} of ${manifest.domain} with a new machine that keeps its name and address?`
        : `Replace ${machine} of ${manifest.domain} with ${join.machine.name}?`,
    plan: (inSlot || plan.goesFirst
      ? [removalSection, `then, ${how}:`, joinSection]
      : [joinSection, 'once the new node is ready:', removalSection]
    )
      .concat(quorumLines(plan), fallback ? [fallbackLine(machine, fallback)] : [])
      .join('\n\n'),
    destroys: [
      ...machineDestructionLines(manifest, remove, load),
      ...(plan.together ?? []).flatMap((one) => machineDestructionLines(manifest, one.remove)),
    ],
    document: { ...plan, costs, state, load: load ?? null },
    hash,
    input: { ...input, ...((state !== 'running' || load?.ready === false) && { urgent: true }) },
    done: ({ joined, removed }) =>
      plan.together
        ? `${names} are replaced, and etcd accepts writes again; replace any other failed director next`
        : inSlot
          ? `${machine} is replaced: ${joined.instanceId} at ${joined.privateIp}, previously ${removed.instanceId || 'none'}`
          : [formatNodeJoinResult(joined), formatNodeRemovalResult(removed)].join('\n'),
  };
}

const fallbackLine = (machine: string, { what }: Relaunch): string =>
  `no such machine has worked with the zone's settings yet; if the new one does not come up, ${machine} is launched again with ${what}`;

const quorumLines = ({ remove, together = [] }: NodeReplacePlan): string[] =>
  together.map(
    (one) =>
      `etcd has no quorum with ${remove.machine} alone, so ${one.remove.machine} (${one.remove.instanceId || 'no instance'}), which is not running, is replaced in the same way`,
  );

export const recheck = (
  { context }: RequestDependencies,
  { zone }: InputOf<'NodeReplace'>,
  { join }: PlannerResult<'NodeReplace'>,
): Promise<void> => recheckVersionSkew(context, zone, [join]);
