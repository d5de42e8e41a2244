/** A CLI sends the hash of the plan that it showed, and a worker of another release must compute the same hash. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { withReleasedHash, hashPlan } from '../../domain/plans/hash.ts';
import { withDeprecatedServiceChangeFields } from '../../planning/compat/json-fields.ts';
import { type PlannerDependencies, planners } from '../../domain/plans/planners.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { rollOptionsSchema } from '../../domain/plans/service/roll.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { hashOf } from './hashed-plans.ts';

/** Computed by the code of 0.2.0 from the same zone and service. */
const RELEASED = {
  withoutSoak: {
    roll: '975dc6139b9e8eb525958e6386be0d4f8c2c7c310bfa6d844a27ff24106ab5d4',
    apply: '425c81c205bd6fb1ba85c601260aab25e82dcc2c0e812fe4688f652333ee548f',
  },
  withDefaultSoak: {
    roll: 'fd27abeed49ce9806521b3915cb6aac8957da15e5b888cd7a174e9100b9b7744',
    apply: '2cba76a7b5ef49bc780a70cc69b93aaf9cd82ec27bb3347d9f7cfc131c453761',
  },
};

const services = servicesSchema.parse({ web: { containers: [{ name: 'app', image: 'app:1', port: 80 }] } });
const ground = zoneStateOf(activeZone().manifest!, {});
const dependencies = {
  sources: { ground: async () => ground, services: async () => services },
} as unknown as PlannerDependencies;

function planRoll(options: object, approvedPlan?: string) {
  const desired = { service: 'web', spec: services['web']!, options: rollOptionsSchema.parse(options) };
  const input = { ...desired, zone: ground.zone, running: { generations: [] }, approvedPlan };
  return planners.RollingServiceUpdate(input as never, dependencies);
}

function planApply(options: object, approvedPlan?: string) {
  const desired = { services: 'digest', options: rollOptionsSchema.parse(options), prune: false };
  return planners.ApplyServices(
    { ...desired, zone: ground.zone, running: {}, approvedPlan } as never,
    dependencies,
  );
}

const hashes = async (options: object, approved?: { roll: string; apply: string }) => ({
  roll: (await planRoll(options, approved?.roll)).hash,
  apply: (await planApply(options, approved?.apply)).hash,
});

suite('hashes of service plans', () => {
  test('are those of 0.2.0, also when the default soak time is spelled out', async () => {
    assert.deepEqual(await hashes({}), RELEASED.withoutSoak);
    assert.deepEqual(await hashes({ soakSeconds: 10 }), RELEASED.withDefaultSoak);
    assert.deepEqual(await hashes({ soakSeconds: 10 }, RELEASED.withDefaultSoak), RELEASED.withDefaultSoak);
  });

  test('a plan that ignores docker_options and the type of endpoints runs only if it is the approved one', async (t) => {
    const { web } = services;
    t.after(() => (services['web'] = web!));
    const endpoint = { name: 'web', type: 'static', port: 80, scheme: 'http' } as const;
    const containers = web!.containers.map((one) => ({ ...one, docker_options: '-e A=1' }));
    services['web'] = { ...web!, containers, public_endpoints: [endpoint] };
    const ignoring = {
      roll: '4a0904a2886344c53f2e42b3f20ca6f73793369be8ecff7cf4d4df12be5448f5',
      apply: '0d36b65bdc6f770623530cebf0f46b977f4f55b45277adc8ff5c37fa7690f053',
    };
    assert.deepEqual(await hashes({}, ignoring), ignoring);
    assert.equal((await planRoll({}, ignoring.roll)).shape.static, undefined);
    assert.equal((await planRoll({}, 'another')).shape.static, true);
  });

  test('the options that a plan prints give the approved plan, and another soak time does not', async () => {
    const { options } = withDeprecatedServiceChangeFields(await planRoll({}));
    assert.equal(options.soakSeconds, 10);
    assert.deepEqual(await hashes(options, RELEASED.withoutSoak), RELEASED.withoutSoak);
    const other = await hashes({ soakSeconds: 11 }, RELEASED.withoutSoak);
    assert.notEqual(other.roll, RELEASED.withoutSoak.roll);
    assert.notEqual(other.apply, RELEASED.withoutSoak.apply);
  });
});

test('an update that replaces every machine of a zone of 0.2.0 has the hash that 0.2.0 computes', () => {
  const file = new URL('../fixtures/releases/0.2.0/stored/store/zones/zone03/manifest.json', import.meta.url);
  const manifest = JSON.parse(readFileSync(file, 'utf8')) as ZoneManifest;
  const { hash } = withReleasedHash(() =>
    planUpdate(manifest, { spec: manifest.spec, imageId: 'ami-0fedcba9876543210' }, nodeUserData),
  );
  assert.equal(hash, '9699eac4daa07f42999fb90e7c3bca5d65072820714fd9c80e4c98d024a642c2');
});

/** Printed by `hashOf` in a checkout of 0.3.0. */
const WITH_SUMMARIES = {
  create: '19e62fd3cab132ff33fc9d70c25c9b3932181ae52348b18391d4f88cabc06f8c',
  join: '30c1d07887a3f04fb5dc50f5aea2132dc682ed9b7830e1db15134d6eec85dc7f',
  host: '8b6d9d6ab2e4c37adf79a1bc4ce7ce2d546fa41a829cdd99f32ec4520b749625',
  replace: '5b9e921200b3d89306a5d4be2c0d4cd345cd316f1ae9f5b12f4fed231b3f73cc',
  label: '15a1e9339f0e89de9153e2be0c1757d3c7b3a468eee88ead991d845155306131',
  update: '37fe265fedb7c4a6ca5d572063db7a19b283db3365f446e0500edce499f4ba39',
  upgrade: '3eb23257be521def24234103219c5130a8983eaac4748d63545ed6ffc54aab7c',
  restore: '95f0e9339556437447ba7c0264825c9a9e15e0ed42dc3b80683064f73c732e39',
};

for (const [name, released] of Object.entries(WITH_SUMMARIES))
  test(`the hash that 0.3.0 computes is accepted, and no other: ${name}`, async () => {
    assert.equal(await hashOf(name, released), released);
    assert.equal(await hashOf(name, 'another'), await hashOf(name));
  });

test('rewording a summary at any depth does not change the hash of a plan', () => {
  const planWith = (summary, plan) => ({ moves: [{ steps: [{ step: 'a', kind: 'vpc', summary, plan }] }] });
  assert.equal(hashPlan(planWith('one', 1)), hashPlan(planWith('other', 1)));
  assert.notEqual(hashPlan(planWith('one', 1)), hashPlan(planWith('one', 2)));
});
