/** A CLI sends the hash of the plan that it showed, and a worker of another release must compute the same hash. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { hashPlan } from '../../domain/plans/hash.ts';
import { withDeprecatedServiceChangeFields } from '../../planning/compat/json-fields.ts';
import { type PlannerDependencies, planners } from '../../domain/plans/planners.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { HASHED_PLANS, hashOf } from './hashed-plans.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';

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

test('an apply beside other services accepts the hash of its changes, and the hash of the whole plan', async () => {
  const running = { bank: { generations: [{ generation: 1, first: 1, count: 1, version: 'a' }] } };
  const input = {
    services: 'digest',
    options: rollOptionsSchema.parse({}),
    prune: false,
    zone: ground.zone,
    running,
  };
  const plan = (more = {}) => planners.ApplyServices({ ...input, ...more } as never, dependencies);
  const { outline: _outline, hash: _hash, ...whole } = await plan();
  for (const approvedPlan of [RELEASED.withoutSoak.apply, sha256Hex(canonicalJson(whole))])
    assert.equal((await plan({ approvedPlan })).hash, approvedPlan);
  const [some, none] = [await plan({ prune: true }), await plan({ prune: true, running: {} })];
  assert.notEqual(some.outline.hashOfChanges, none.outline.hashOfChanges);
});

test('an update that replaces every machine of a zone of 0.2.0 has the hash that 0.2.0 computes', () => {
  const file = new URL('../fixtures/releases/0.2.0/stored/store/zones/zone03/manifest.json', import.meta.url);
  const manifest = JSON.parse(readFileSync(file, 'utf8')) as ZoneManifest;
  const { hash } = planUpdate(
    manifest,
    { spec: manifest.spec, imageId: 'ami-0fedcba9876543210' },
    nodeUserData,
    '0.3.0',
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
  restoreAll: 'c0e4cc2cbcdb73b08da63bdb222d737f6c0bd94d55b2385a6a8265f8d9739c71',
  relabel: '31b9d15196a5befcab290d92af52272ea44dd50964ea54d365bcbd030623062b',
  migrate: 'f3bc2e6c96fb9b4ce6a78d5708ac4e82781a2fec6eab9419958e065e423b149b',
  recover: 'e1c79a20209d10c8526a7d61f0ebbc79e7b6bfb853aa3a6313614ab17940bca9',
  drill: 'e7d4486a0ff6b2f3a6d23168e7b1ff17b229daee9691dd08bb2d547c918836c1',
};

for (const [name, released] of Object.entries(WITH_SUMMARIES))
  test(`the hash that 0.3.0 computes is accepted, and no other: ${name}`, async () => {
    assert.equal(await hashOf(name, released), released);
    assert.equal(await hashOf(name, 'another'), await hashOf(name));
  });

/** Printed by `hashOf` in a checkout of 0.4.0. */
const CURRENT = {
  create: '69a0418fabd8431fbb40d716e128b8ec5cac45d7e1416d4745e0b609197c0492',
  join: '0e698b5d29e378a7876e453ac8dd096499f73ba357660716043b056f2c9ab964',
  host: '76cecbca7cf3c8f61c29ace4f9570d606025f25ac38149ddf77033d467379ed6',
  replace: '2573b22b8c03a00ebeacef4c84280e57170ecb8a82effd7a5f343d7a74a84f6d',
  label: '15a1e9339f0e89de9153e2be0c1757d3c7b3a468eee88ead991d845155306131',
  update: '666659ab7d3ab87d9b3e279c12b7486b3cab0ca9fe979ac55cbf1c7fcdb890ce',
  upgrade: 'f8ac79f9e9991dae14036e863ae725e8226bc8c5875883caa1cf40d4299f2021',
  restore: 'b8d9eb331878fc2b6853a0e37a4014a5b4ca9a07114612ccc1b6317d46d08e02',
  restoreAll: '0978e26b1270436f0969135bb6598c6327f1437bb4763a8addedd87f355d890f',
  relabel: 'dce4189c57a841b5b9e20edb0606876603c06caae3de675d718d02bc18c3a6e6',
  migrate: '10ac38ca674b0312d83ce825f1289eceea739bd3dd49cc24fab1091409fd267f',
  recover: '57f7a300eb6b8432208e354b3e19eca62d33cce079708c887365dd16c8ac00ae',
  drill: '1bd3c252d36d0bc43c2b3866451ab451c0be6301d8a93fce4d51999ff289472a',
  promote: '2e6a26be779253466db4af64ea0ffaed89b69ac939f9a06a31f6174d1e6d96cd',
  remove: 'e14c4090d5e0a0b615177d23352dc17444d4477960686b65f824a32996d59ab7',
  defrag: 'bcdf3f6033a6ce16d2ecdec512a54a640f3061bb0a4a11ad2775dce1521b499e',
  rotate: '0132b9602d32a71cc37d920fb71274efeeba55103109c817ced567fd02b816df',
  roll: '975dc6139b9e8eb525958e6386be0d4f8c2c7c310bfa6d844a27ff24106ab5d4',
  apply: '425c81c205bd6fb1ba85c601260aab25e82dcc2c0e812fe4688f652333ee548f',
  bake: '17a41c91e25b670915dc5a0286b79569',
};

test('every planner computes the hashes of 0.4.0', async () => {
  const types = Object.values(HASHED_PLANS).map(([type]) => type);
  assert.deepEqual(new Set(types), new Set(Object.keys(planners)));
  for (const name of Object.keys(HASHED_PLANS)) assert.equal(await hashOf(name), CURRENT[name], name);
});

test('rewording a summary at any depth does not change the hash of a plan', () => {
  const planWith = (summary, plan) => ({ moves: [{ steps: [{ step: 'a', kind: 'vpc', summary, plan }] }] });
  assert.equal(hashPlan(planWith('one', 1)), hashPlan(planWith('other', 1)));
  assert.notEqual(hashPlan(planWith('one', 1)), hashPlan(planWith('one', 2)));
});
