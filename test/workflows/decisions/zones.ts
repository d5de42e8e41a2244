import { dependencyLayers, resolveOutputs } from '../../../domain/plan.ts';
import {
  newManifest,
  withManifestEntry,
  withoutManifestEntries,
  withZoneState,
} from '../../../domain/zone/state/zone-manifest.ts';
import { planZone } from '../../../domain/plans/zone/create.ts';
import type { ZoneFacts } from '../../../domain/zone/layout/facts.ts';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { World, type HandlerArguments, type Ref } from './world.ts';
import { planJoin, type JoinPlan } from '../../../domain/plans/node/join.ts';
import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';

const AT = '2026-01-01T00:00:00.000Z';

/** An active zone in which every planned resource exists. */
export function activeZone(changes: Partial<ZoneSpecInput> = {}, known: Partial<ZoneFacts> = {}): World {
  const spec = zoneSpec(changes);
  const facts = zoneFacts(known);
  const plan = planZone(spec, facts, nodeUserData);
  const world = new World();
  const refs = new Map<string, Ref>();
  let manifest = newManifest(plan, spec, AT, facts);
  for (const { step, kind, name, ...planned } of dependencyLayers(plan.steps).flat()) {
    const { environment, zone } = plan;
    const owner = {
      environment,
      zone,
      operation: 'creation',
      step,
      incarnation: 1,
      name,
      version: ZONEWRIGHT_VERSION,
    };
    const resolved = resolveOutputs(planned.plan, refs) as HandlerArguments['plan'];
    const ref = world.create(kind, { owner, plan: resolved });
    refs.set(step, ref);
    manifest = withManifestEntry(manifest, { step, kind, owner, plan: resolved, ref }, AT);
  }
  world.manifest = withZoneState(manifest, 'active', AT);
  return world;
}

/** Returns a copy of the world with a second machine that has the same resources as `machine`. */
export function withTwin(world: World, machine: string, twin: string): World {
  const folder = `machines/${machine}/`;
  const renamed = <T extends object>(value: T) =>
    JSON.parse(JSON.stringify(value).replaceAll(folder, `machines/${twin}/`)) as T;
  const copy = world.copy();
  for (const { kind, owner, plan } of world.things.filter((thing) => thing.owner.step.startsWith(folder))) {
    const part = { owner: renamed(owner), plan: renamed(plan) };
    const ref = copy.create(kind, part as HandlerArguments);
    const entry = { ...part, kind, step: part.owner.step, ref };
    if (copy.manifest) copy.manifest = withManifestEntry(copy.manifest, entry, AT);
  }
  return copy;
}

/** Zone file settings for `count` workers, with address ranges large enough for hundreds. */
export function withWorkers(count: number): Partial<ZoneSpecInput> {
  const { network, kubernetes } = zoneSpec();
  return {
    network: { ...network, cidr: '10.0.0.0/20' },
    kubernetes: { ...kubernetes, podCidr: '10.64.0.0/14' },
    workers: [{ instanceType: 't3.medium', count }],
  };
}

/** Does to the world what a join does. */
export function applyJoin(world: World, { environment, zone, steps, uses }: JoinPlan): void {
  const refs = new Map<string, Ref>(Object.entries(uses));
  for (const { step, kind, name, plan: planned } of dependencyLayers(steps, new Set(refs.keys())).flat()) {
    const owner = {
      environment,
      zone,
      operation: 'join',
      step,
      incarnation: 1,
      name,
      version: ZONEWRIGHT_VERSION,
    };
    const plan = resolveOutputs(planned, refs) as HandlerArguments['plan'];
    const ref = world.create(kind, { owner, plan });
    refs.set(step, ref);
    world.manifest = withManifestEntry(world.manifest!, { step, kind, owner, plan, ref }, AT);
  }
}

/** Joins one worker node for each entry of `pools`, and returns the world. */
export function joinNodes(world: World, ...pools: readonly number[]): World {
  for (const pool of pools)
    applyJoin(world, planJoin(world.manifest!, { role: 'worker', pool }, nodeUserData));
  return world;
}

/** Does to the world what a removal does. */
export function removeNode(world: World, machine: string): void {
  const isOwn = (step: string): boolean => step.startsWith(`machines/${machine}/`);
  world.things = world.things.filter(({ owner }) => !isOwn(owner.step));
  world.manifest = withoutManifestEntries(
    world.manifest!,
    world.manifest!.made.map(({ step }) => step).filter(isOwn),
    AT,
  );
}
