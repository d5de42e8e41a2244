import { withAws } from '../../connections/aws.ts';
import { monthlyCosts } from '../../domain/costs.ts';
import { planReplace } from '../../domain/zone/operations/replace.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { readPrices } from '../prices.ts';
import { activeZone } from '../zones/find-zone.ts';
import { lookAtNode } from '../zones/inspect.ts';
import { findMachine, machineStates } from '../zones/machines.ts';
import { mustHaveBordersFor } from '../zones/releases.ts';
import { joinedText, joinText, mustBeOffered, mustHaveRoom } from './node-join.ts';
import { removalText, removedText, type RemoveOptions } from './node-remove.ts';
import { takenOverText } from './update-plan.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { Sources } from './sources.ts';

export interface ReplaceOptions extends Omit<RemoveOptions, 'last'> {
  readonly pool?: number;
}

/** Plans a join and a removal as one operation. @throws {ClientError} for an unknown machine, or if either is refused */
export async function prepareNodeReplace(
  sources: Sources,
  zone: string,
  name: string,
  { pool, force = false, drainDeadline }: ReplaceOptions,
): Promise<OperationRequest<'NodeReplace'>> {
  const { context } = sources;
  const [manifest, prices] = [await activeZone(zone, context), await readPrices(context.prices)];
  const found = findMachine(manifest, name);
  const { machine, instanceId } = found;
  await mustHaveBordersFor(context, manifest, { type: 'NodeReplace', machine });
  const plan = planReplace(manifest, { machine, instanceId, force, pool }, nodeUserData);
  const { join, remove, inSlot, hash } = plan;
  const state = await withAws(context, async (aws) => {
    await mustBeOffered(aws, manifest, [join]);
    // Only a worker node's replacement is always launched before the old machine is terminated.
    if (remove.role === 'worker') await mustHaveRoom(aws, sources, manifest, [join]);
    return (await machineStates(aws, [found]))[0]?.state ?? 'unknown';
  });
  const load = remove.node === undefined ? undefined : await lookAtNode(await sources.temporal(), remove);
  const costs = monthlyCosts(join.steps, manifest.region, prices);
  const [joinSection, removalSection] = [joinText(join, costs), removalText(remove, { state }, load)];
  const how = inSlot ? takenOverText(remove, inSlot) : 'as a new member of etcd';
  return operationRequest({
    type: 'NodeReplace',
    id: `replace-${manifest.zone}-${machine}`,
    question: inSlot
      ? `Replace ${machine} of ${manifest.domain} with a new machine in the same slot?`
      : `Replace ${machine} of ${manifest.domain} with ${join.machine.name}?`,
    plan: (inSlot || plan.goesFirst
      ? [removalSection, `then, ${how}:`, joinSection]
      : [joinSection, 'once the new node is ready:', removalSection]
    ).join('\n\n'),
    document: { ...plan, costs, state, load: load ?? null },
    hash,
    input: {
      environment: manifest.environment,
      zone: manifest.zone,
      bucket: context.store.bucket,
      machine,
      instanceId,
      force,
      joining: join.machine.name,
      pool,
      drainDeadlineMs: drainDeadline,
    },
    done: ({ joined, removed }) =>
      inSlot
        ? `${machine} is replaced: ${joined.instanceId} at ${joined.privateIp}, previously ${removed.instanceId || 'none'}`
        : [joinedText(joined), removedText(removed)].join('\n'),
  });
}
