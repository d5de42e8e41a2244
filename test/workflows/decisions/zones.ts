import { dependencyLayers, resolveOutputs } from '../../../domain/plan.ts';
import { newManifest, withManifestEntry, withZoneState } from '../../../domain/zone/state/zone-manifest.ts';
import { planZone } from '../../../domain/plans/zone/create.ts';
import type { ZoneFacts } from '../../../domain/zone/layout/facts.ts';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { World, type HandlerArguments, type Ref } from './world.ts';

const AT = '2026-01-01T00:00:00.000Z';

/** An active zone in which every planned resource exists. */
export function activeZone(
  changes: Partial<ZoneSpecInput> = {},
  known: Partial<ZoneFacts> = {},
  client?,
): World {
  const [spec, facts] = [zoneSpec(changes), zoneFacts(known)];
  const plan = planZone(spec, facts, nodeUserData, client);
  const world = new World();
  const refs = new Map<string, Ref>();
  let manifest = newManifest(plan, spec, AT, facts);
  for (const { step, kind, name, ...planned } of dependencyLayers(plan.steps).flat()) {
    const { environment, zone } = plan;
    const owner = { environment, zone, operation: 'creation', step, incarnation: 1, name };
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
