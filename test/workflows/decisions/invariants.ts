/** What must be true of the world after every operation. */
import assert from 'node:assert/strict';
import type { Kind } from '../../../domain/resources/index.ts';
import { isInCluster, type World } from './world.ts';

export const stepsOf = ({ things }: Pick<World, 'things'>): string[] =>
  things.map(({ owner }) => owner.step).toSorted();
export const without = (some: readonly string[], others: readonly string[]): string[] =>
  some.filter((step) => !others.includes(step));

/** Kinds that no manifest lists: temporary resources, those of services and those shared between zones. */
const UNLISTED =
  /^(delegation-set|environment-names|service|application|disruption|node-cordon|node-labels|node-withdrawal|node-out|instance-halt|snapshot|etcd-backup)/;

/**
 * The manifest must list every existing resource, however the operation ended; an unlisted one would never be
 * deleted. After an incomplete operation, it may also list resources that are already gone.
 */
export function assertManifestMatches({ manifest, things }: World, hasEnded: boolean): void {
  if (manifest === undefined) return;
  // The in-cluster resources of a zone that is being destroyed disappear with its directors.
  const isListed = (kind: Kind) =>
    !UNLISTED.test(kind) && !(manifest.state === 'destroying' && isInCluster(kind));
  const parts = stepsOf({ things: things.filter(({ kind }) => isListed(kind)) });
  const made = manifest.made
    .filter(({ kind }) => isListed(kind))
    .map(({ step }) => step)
    .toSorted();
  assert.deepEqual(without(parts, made), [], 'not in the manifest');
  if (hasEnded) assert.deepEqual(without(made, parts), [], 'in the manifest, but gone');
}

const runningMachines = (world: World, role: string): string[] =>
  world.things
    .filter(({ kind, ref }) => kind === 'instance' && world.stateOf(ref.id) === 'running')
    .flatMap(({ owner }) => new RegExp(`^machines/(${role}-\\d+)/`).exec(owner.step)?.[1] ?? []);

const total = (plans): number => plans.reduce((sum, { count }) => sum + count, 0);

/** Why a client of the zone would get no answer. It reads only the simulated resources, and none of the zone's records. */
export function outagesOf(world: World, services: readonly string[]): string[] {
  const steps = stepsOf(world);
  const directors = runningMachines(world, 'director');
  const borders = runningMachines(world, 'border').filter((border) =>
    steps.includes(`machines/${border}/certificates`),
  );
  const voters = world.things.flatMap(({ kind, owner }) =>
    kind === 'etcd-voter' ? owner.step.split('/')[1] : [],
  );
  const lostVoters = new Set(without(voters, directors));
  const isStopped = (service) =>
    total(world.of('service-generation', service)) <= total(world.of('service-shrink', service));
  return [
    ...(borders.length === 0 ? ['no border runs'] : []),
    ...(directors.length <= lostVoters.size ? ['etcd has no quorum'] : []),
    ...services.filter(isStopped).map((service) => `no instance of ${service} runs`),
  ];
}
