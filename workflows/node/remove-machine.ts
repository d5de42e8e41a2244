import { TemporalFailure } from '@temporalio/workflow';
import type { NodeSeen } from '../../activities/node/node-queries.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { InputOf } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { blockedText } from '../../domain/zone/kubernetes/drain.ts';
import { ofMachine } from '../../domain/zone/layout/machine-names.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/manifest.ts';
import { drainSteps, NO_RETURN, type RemovePlan } from '../../domain/zone/operations/remove.ts';
import { scheduleLook } from '../runtime/activities.ts';
import { gaveUpAfter } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { declined } from '../runtime/questions.ts';
import { LOOK } from '../runtime/retries.ts';
import { applyPlan } from '../runtime/steps.ts';
import { zoneParts } from '../manifest/manifest.ts';
import { purgeEvidence } from '../manifest/resources.ts';
import { leadAway } from './border.ts';
import { leaveEtcd, refuseBelowQuorum } from './director.ts';
import { drainNode } from './drain.ts';
import { isAlive, takeFromDead } from './machine.ts';
import { orTerminate } from './terminate-fallback.ts';
import { unmake } from './delete-machine.ts';

export interface NodeRemoveResult {
  readonly zone: string;
  readonly machine: string;
  /** Empty where none was known. */
  readonly instanceId: string;
  /** Parts of the zone that are gone. */
  readonly removed: number;
  /** Pods that were asked to go. */
  readonly evicted: number;
  /** Which services are not back at their strength, and why; absent when all are. */
  readonly notBack?: string;
}

const OF_ETCD: readonly Kind[] = ['etcd-member', 'etcd-voter'];

export type RemoveInput = Pick<InputOf<'NodeRemove'>, 'zone' | 'bucket' | 'drainDeadlineMs'>;

/** A machine that shall go, as it is found. */
export interface FoundMachine {
  readonly parts: readonly ManifestEntry[];
  readonly alive: boolean;
  readonly seen: NodeSeen | undefined;
}

export async function lookAtMachine(
  operation: Operation,
  { bucket, zone }: RemoveInput,
  plan: RemovePlan,
): Promise<FoundMachine> {
  const wanted = { bucket, key: manifestKey(zone), ...ofMachine(plan.machine) };
  const parts = await operation.look('manifest.parts', wanted, `reading the parts of ${plan.machine}`);
  const alive = await isAlive(operation, plan);
  return { parts, alive, seen: await look(operation, plan) };
}

/** What an approved removal does. */
export async function removeMachine(
  operation: Operation,
  input: RemoveInput,
  plan: RemovePlan,
  { parts, alive, seen }: FoundMachine,
): Promise<NodeRemoveResult> {
  const manifest = zoneParts(operation, input);
  await manifest.hold();
  const weakened =
    seen?.uid === undefined
      ? undefined
      : await empty(operation, plan, { ...seen, uid: seen.uid }, alive, input);
  const isMember = await refuseBelowQuorum(operation, plan);
  const short = await operation.pastReturn(NO_RETURN, async () => {
    if (plan.role === 'border') await leadAway(operation, manifest, { ...input, ...plan }, alive);
    if (isMember) await leaveEtcd(operation, plan);
    // Of an etcd that answers nobody nothing can be undone either.
    const own = isMember ? parts : parts.filter(({ kind }) => !OF_ETCD.includes(kind));
    await operation.orDecide(`removing ${plan.machine}`, () => unmake(operation, plan, own));
    await manifest.forget(parts.map(({ step }) => step));
    if (plan.role === 'worker')
      await operation.act(
        'services.moved',
        { bucket: input.bucket, zone: input.zone, at: new Date().toISOString() },
        `writing who runs the services of ${plan.machine}`,
      );
    await purgeEvidence(operation, input.zone, parts);
    return weakened && notBack(operation, plan, weakened);
  });
  const { zone, machine, instanceId } = plan;
  return {
    zone,
    machine,
    instanceId,
    removed: parts.length,
    evicted: seen?.evict.length ?? 0,
    ...(short === undefined ? {} : { notBack: short }),
  };
}

/** What the node carries; unknown where nobody in the zone answers and a person lets the machine go all the same. */
async function look(operation: Operation, plan: RemovePlan): Promise<NodeSeen | undefined> {
  const { node, instanceId, machine, zone } = plan;
  if (node === undefined) return undefined;
  await operation.gate();
  const summary = `looking at what ${machine} carries`;
  let seen: NodeSeen | undefined;
  await orTerminate(operation, machine, async () => {
    try {
      seen = await scheduleLook('node.look', { node, instanceId }, { ...LOOK, summary }, zone);
    } catch (error) {
      throw gaveUpAfter(5 * MINUTE, `a worker of ${zone} to say what ${machine} carries`, error);
    }
  });
  return seen;
}

/** As a person approves it: what will block comes first. */
export function removalText({ machine, domain }: RemovePlan, seen: NodeSeen | undefined): string {
  if (seen === undefined) return `remove ${machine} from ${domain}`;
  const blocked = seen.blocked.length > 0 ? ` (${blockedText(seen.blocked)})` : '';
  const lost = seen.lost.length > 0 ? `; nobody makes anew ${seen.lost.join(', ')}` : '';
  return `remove ${machine}${blocked} from ${domain}: ${seen.evict.length} pods are evicted${lost}`;
}

/**
 * Empties the node, in the way that the state of its machine allows, until its services serve elsewhere.
 *
 * @returns how strong they were, where they can only be so again once the machine is gone
 */
async function empty(
  operation: Operation,
  plan: RemovePlan,
  seen: NodeSeen & { readonly uid: string },
  alive: boolean,
  { drainDeadlineMs }: RemoveInput,
): Promise<Strength | undefined> {
  await mayLose(operation, plan, seen);
  const strength = await strengthOf(operation, plan, seen.services);
  await applyPlan(operation, drainSteps(plan).leave);
  const end = alive ? await drainNode(operation, { ...plan, ...seen }, drainDeadlineMs) : 'dead';
  const isEmpty = end === 'dead' ? await takeFromDead(operation, plan) : end === 'empty';
  if (seen.services.length === 0) return undefined;
  return isEmpty && (await areBack(operation, plan, strength)) ? undefined : strength;
}

/** Pods without a controller are gone for good: somebody must have said so. */
async function mayLose(
  operation: Operation,
  { force, machine }: RemovePlan,
  { lost }: NodeSeen,
): Promise<void> {
  if (force || lost.length === 0) return;
  const choice = await operation.ask({
    id: 'lost-pods',
    text: `Nobody makes anew ${lost.join(', ')} once ${machine} is gone: delete them?`.slice(0, 500),
    choices: ['delete', 'abort'],
    default: 'abort',
  });
  if (choice !== 'delete') throw declined(`Pods without a controller stay: ${lost.join(', ')}`);
}

/** Instances that are routed, by service. */
export type Strength = Readonly<Record<string, number>>;

interface Place {
  readonly zone: string;
  readonly machine: string;
}

/** How strong services are while their instances on the machine still serve. */
async function strengthOf(
  operation: Operation,
  { zone, machine }: Place,
  services: readonly string[],
): Promise<Strength> {
  if (services.length === 0) return {};
  const summary = `looking how strong the services of ${machine} are`;
  const found = await operation.look('services.look', { services }, summary, zone);
  return Object.fromEntries(
    Object.entries(found).map(([service, { generations }]) => [
      service,
      generations.reduce((sum, { announced }) => sum + announced, 0),
    ]),
  );
}

const backAgain = (operation: Operation, { zone }: Place, strength: Strength, giveUpMs: number) =>
  operation.within(
    'services.routed',
    { strength },
    {
      what: `${Object.keys(strength).join(', ')} to be back at full strength`,
      then: 'a person decides: wait, terminate the machine all the same, or abort',
      giveUpMs,
      zone,
    },
  );

/** Waits until services serve elsewhere as they did; false when the machine shall go before that. */
async function areBack(operation: Operation, place: Place, strength: Strength): Promise<boolean> {
  return orTerminate(operation, place.machine, () => backAgain(operation, place, strength, 10 * MINUTE));
}

/** Which services are not back once the machine is gone, which frees what was still on it. */
async function notBack(operation: Operation, place: Place, strength: Strength): Promise<string | undefined> {
  try {
    await backAgain(operation, place, strength, 3 * MINUTE);
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return reasonOf(error);
  }
}
