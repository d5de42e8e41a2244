import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { dependenciesOf, dependencyLayers } from '../../domain/plan.ts';
import { nextResourcesToDelete, planDestroy, SLOW_TO_DELETE_KINDS } from '../../domain/plans/zone/destroy.ts';
import {
  zoneOverview,
  machineNames,
  manifestKey,
  resourceRefsByStep,
  assertZoneActive,
  newManifest,
  selectManifestEntries,
  withManifestEntry,
  withStepDependencies,
  withoutManifestEntries,
  withZoneState,
  zoneManifestSchema,
  ZONE_STATES,
  type ManifestEntry,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { planOf, randomNumbers, someSpec, zoneFacts, zoneSpec } from './zone-fixtures.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const AT = '2030-01-31T12:00:00.000Z';
const LATER = '2030-01-31T12:01:00.000Z';

const entry = (step: string, kind: ManifestEntry['kind'] = 'vpc', id = `id-of-${step}`): ManifestEntry => ({
  step,
  kind,
  owner: { environment: 'prod.example.com', operation: 'op', step, incarnation: 1, name: step },
  plan: {},
  ref: { id },
});

/** The manifest of a zone whose first `count` steps, in dependency order, are done. */
function manifestOf(seed: number, count = Infinity): ZoneManifest {
  const plan = planOf(someSpec(seed));
  const made = dependencyLayers(plan.steps).flat().slice(0, count);
  return made.reduce(
    (manifest, { step, kind }) => withManifestEntry(manifest, entry(step, kind), AT),
    newManifest(plan, zoneSpec(someSpec(seed)), AT),
  );
}

test('a manifest matches its schema and survives a JSON round trip', () => {
  const manifest = manifestOf(1);
  const read = parse(zoneManifestSchema, JSON.parse(JSON.stringify(manifest)), 'the manifest');
  assert.deepEqual(read, manifest);
  assert.equal(manifestKey('zone03', 'a/'), 'a/zones/zone03/manifest.json');
});

test('a manifest that names an unknown kind is refused', () => {
  const manifest = { ...manifestOf(1, 1), made: [{ ...entry('x'), kind: 'spaceship' }] };
  assert.throws(
    () => parse(zoneManifestSchema, manifest, 'the manifest'),
    /made\[0\]\.kind: "spaceship" — expected "vpc" or/,
  );
});

test('withManifestEntry() adds or replaces an entry in place, and withoutManifestEntries() ignores missing ones', () => {
  const { ref: _, ...begun } = entry('a');
  let manifest = withManifestEntry(manifestOf(1, 0), begun, LATER);
  assert.deepEqual([...resourceRefsByStep(manifest.made)], []);
  for (const step of ['a', 'b']) manifest = withManifestEntry(manifest, entry(step), LATER);
  manifest = withManifestEntry(manifest, entry('a', 'vpc', 'second'), LATER);
  assert.deepEqual(
    [...resourceRefsByStep(manifest.made)].map(([step, { id }]) => [step, id]),
    [
      ['a', 'second'],
      ['b', 'id-of-b'],
    ],
  );
  assert.equal(manifest.updatedAt, LATER);
  manifest = withoutManifestEntries(withoutManifestEntries(manifest, ['a'], LATER), ['a'], LATER);
  assert.deepEqual(
    manifest.made.map(({ step }) => step),
    ['b'],
  );
});

test('withZoneState() allows only valid state transitions', () => {
  const reached = (from: (typeof ZONE_STATES)[number]) =>
    ZONE_STATES.filter((state) => {
      try {
        return withZoneState({ ...manifestOf(1, 0), state: from }, state, LATER).state === state;
      } catch (error) {
        assert.ok(error instanceof ZonewrightError && error.type === 'Conflict');
        return false;
      }
    });
  assert.deepEqual(reached('creating'), ['creating', 'active', 'destroying', 'destroyed']);
  assert.deepEqual(reached('active'), ['active', 'destroying']);
  assert.deepEqual(reached('destroying'), ['creating', 'active', 'destroying', 'destroyed']);
  assert.deepEqual(reached('destroyed'), ['destroyed']);
});

for (let seed = 1; seed <= 15; seed++) {
  test(`planDestroy() deletes dependents first, for partly created random zone ${seed}`, () => {
    const plan = planOf(someSpec(seed));
    const needs = new Map(plan.steps.map((step) => [step.step, dependenciesOf(step)]));
    const manifest = manifestOf(seed, randomNumbers(seed)(plan.steps.length + 1));
    const left = new Set(manifest.made.map(({ step }) => step));
    for (const layer of planDestroy(manifest)) {
      for (const { step } of layer.filter(({ kind }) => !SLOW_TO_DELETE_KINDS.includes(kind))) {
        const dependent = [...left].find((other) => needs.get(other)?.includes(step));
        assert.equal(dependent, undefined, `${step} is deleted before ${dependent}`);
      }
      for (const { step } of layer) left.delete(step);
    }
    assert.deepEqual(
      [...left],
      manifest.made.some(({ step }) => step === 'dns/delegation-set') ? ['dns/delegation-set'] : [],
    );
  });
}

test('planDestroy() deletes resources without recorded dependencies in reverse order of creation', () => {
  const manifest = ['a', 'b', 'c'].reduce(
    (current, step) => withManifestEntry(current, entry(step), AT),
    manifestOf(1, 0),
  );
  assert.deepEqual(
    planDestroy(manifest).map((layer) => layer.map(({ step }) => step)),
    [['c'], ['b'], ['a']],
  );
  assert.equal(planDestroy(manifest)[0]?.[0]?.summary, 'deleting VPC id-of-c');
  assert.deepEqual(planDestroy(manifestOf(1, 0)), []);
});

test('planDestroy() terminates on cyclic dependencies', () => {
  const manifest = ['a', 'b'].reduce(
    (current, step) => withManifestEntry(current, entry(step), AT),
    manifestOf(1, 0),
  );
  const cyclic = { ...manifest, needs: { a: ['b'], b: ['a'] } };
  assert.deepEqual(
    planDestroy(cyclic).map((layer) => layer.map(({ step }) => step)),
    [['b'], ['a']],
  );
});

test('a manifest stores the facts that its plan was based on; an early manifest has none', () => {
  const facts = zoneFacts();
  const manifest = newManifest(planOf(), zoneSpec(), AT, facts);
  const read = parse(zoneManifestSchema, JSON.parse(JSON.stringify(manifest)), 'the manifest');
  assert.deepEqual(read.facts, facts);
  assert.equal(zoneOverview(manifestOf(1)).facts, undefined);
});

test('entries are selected by step or prefix, and machine names are sorted numerically', () => {
  const steps = [
    'network/vpc',
    'machines/worker-10/instance',
    'machines/worker-2/instance',
    'machines/border-0/x',
  ];
  const manifest = steps.reduce(
    (current, step) => withManifestEntry(current, entry(step), AT),
    manifestOf(1, 0),
  );
  assert.deepEqual(machineNames(manifest), ['border-0', 'worker-2', 'worker-10']);
  const found = selectManifestEntries(manifest, { steps: ['network/vpc'], prefixes: ['machines/worker-1'] });
  assert.deepEqual(
    found.map(({ step }) => step),
    ['network/vpc', 'machines/worker-10/instance'],
  );
  assert.deepEqual(selectManifestEntries(manifest, {}), []);
  assert.deepEqual(zoneOverview(manifest).machines, ['border-0', 'worker-2', 'worker-10']);
});

test('a machine that joined later is deleted before its dependencies, which are removed from the manifest with it', () => {
  const joined = 'machines/worker-7/instance';
  const plain = manifestOf(1);
  const grown = withManifestEntry(
    withStepDependencies(plain, { [joined]: ['network/vpc'] }),
    entry(joined, 'instance'),
    AT,
  );
  const order = planDestroy(grown)
    .flat()
    .map(({ step }) => step);
  assert.ok(order.indexOf(joined) < order.indexOf('network/vpc'));
  assert.deepEqual(withoutManifestEntries(grown, [joined], AT), { ...plain, updatedAt: AT });
});

test('operations change active zones only', () => {
  assertZoneActive({ ...manifestOf(1, 0), state: 'active' });
  const creating = { ...manifestOf(1, 0), operation: 'create-zone03.1' };
  assert.throws(() => assertZoneActive(creating), {
    type: 'Conflict',
    message: /it is creating \(held by operation "create-zone03.1"\)/,
  });
});

test('planDestroy() deletes all instances and NAT gateways first, in parallel', () => {
  const { manifest = assert.fail() } = activeZone();
  const [first = [], ...later] = planDestroy(manifest).map((layer) => layer.map(({ kind }) => kind));
  assert.deepEqual(new Set(first), new Set(['instance', 'nat-gateway']));
  assert.equal(later.flat().filter((kind) => first.includes(kind)).length, 0);
});

test('routes and in-cluster resources need no deletion, and leave the manifest when the zone is destroyed', () => {
  let manifest = withZoneState(activeZone().manifest ?? assert.fail(), 'destroying', AT);
  for (let next = nextResourcesToDelete(manifest); next.length > 0; next = nextResourcesToDelete(manifest))
    manifest = withoutManifestEntries(
      manifest,
      next.map(({ step }) => step),
      AT,
    );
  const kindsIn = ({ made }: typeof manifest) => [...new Set(made.map(({ kind }) => kind))].toSorted();
  assert.deepEqual(kindsIn(manifest), ['delegation-set', 'discovery-member', 'node-admission', 'route']);
  assert.deepEqual(kindsIn(withZoneState(manifest, 'destroyed', AT)), ['delegation-set']);
});
