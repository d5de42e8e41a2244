/** Plans a NodeReplace that the zone watch has started for a worker node without a data volume. */
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { NodeJoinResult } from '../../operations/node.ts';
import { selectorForMachineResources } from '../../zone/layout/machine-names.ts';
import { selectManifestEntries, zoneOverview, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { instanceStep, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planJoin } from './join.ts';
import { planMachineRemoval } from './remove.ts';
import { planMachineReplacement, poolOf, type ReplacePlan, type ReplaceRequest } from './replace.ts';
import { planReplacementJoins } from './spot-nodes.ts';

/** The node that an earlier attempt has joined for this machine, if the zone still has it. */
export function successorOf({ zone, made }: ZoneManifest, machine: string): NodeJoinResult | undefined {
  const { replacedBy } = made.find(({ step }) => step === instanceStep(machine)) ?? {};
  const { step, ref } = made.find((one) => one.kind === 'instance' && one.ref?.id === replacedBy) ?? {};
  if (replacedBy === undefined || step === undefined || ref === undefined) return undefined;
  return { zone, machine: step.split('/')[1]!, instanceId: ref.id, privateIp: String(ref['privateIp']) };
}

/** A plan that launches nothing, and so needs no free address. */
export function planWithoutJoin(
  manifest: ZoneManifest,
  request: ReplaceRequest,
  userDataOf: RenderUserData,
): ReplacePlan {
  const { machine } = request;
  const parts = selectManifestEntries(manifest, selectorForMachineResources(machine));
  const remove = planMachineRemoval(zoneOverview(manifest), parts, { ...request, last: true });
  const without = { ...manifest, made: manifest.made.filter((part) => !parts.includes(part)) };
  const join = planJoin(without, { role: 'worker', pool: poolOf(manifest, machine) }, userDataOf);
  return { join: { ...join, steps: [] }, remove, hash: sha256Hex(canonicalJson({ remove: remove.hash })) };
}

/** After each shortage of capacity, takes the next of the availability zones that a spot replacement would try. */
export function planInNextAvailabilityZone(
  manifest: ZoneManifest,
  request: ReplaceRequest,
  shortages: number,
  userDataOf: RenderUserData,
): ReplacePlan {
  const { machine, instanceId } = request;
  if (shortages === 0 || instanceId === undefined)
    return planMachineReplacement(manifest, request, userDataOf);
  const first = planReplacementJoins(manifest, [{ machine, instanceId }], userDataOf);
  const joins = [first, ...(first.alternatives?.[0] ?? [])];
  const joining = joins[shortages % joins.length]!.machine.name;
  return planMachineReplacement(manifest, { ...request, joining }, userDataOf);
}
