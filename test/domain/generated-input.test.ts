/**
 * Fuzzes the example files with random changes and typos, as YAML and as JSON. Each result must either be refused
 * with a path, or be parsed and planned. Set ZONEWRIGHT_SEED to repeat a run.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import type { z } from 'zod';
import { readPrices } from '../../planning/account/prices.ts';
import { assertRecipeSourcesExist } from '../../planning/recipes/sources.ts';
import { contextSchema } from '../../domain/context.ts';
import { monthlyCosts } from '../../domain/costs.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { recipeSchema, recipeSources } from '../../domain/recipe.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { formatZonePlan } from '../../domain/plans/zone/print-plan.ts';
import { zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { isExhaustive } from '../sampling.ts';
import { someWorkers } from './workers.ts';
import { zoneFacts } from './zone-fixtures.ts';
import { seed as seedOfRun } from '../sampling.ts';

const settings = {
  numRuns: isExhaustive ? 10_000 : 200,
  seed: Number(seedOfRun),
};
const examples = join(import.meta.dirname, '../../examples');
const example = (file: string): unknown => parseYaml(readFileSync(join(examples, file)), file);

const CONTEXT = {
  temporal: { address: 'temporal.example.com:7233', namespace: 'prod', tls: { serverName: 'temporal' } },
  aws: { region: 'eu-central-1', profile: 'prod' },
  store: { bucket: 'prod-zones' },
  environment: { name: 'prod', domain: 'prod.example.com' },
  dns: { resolvers: ['192.0.2.1'] },
};

/** Replacement values: common mistakes and extreme cases. */
const anything = fc.oneof(
  fc.constantFrom<unknown>(
    null,
    '',
    'no',
    'yes',
    0,
    1,
    2,
    3,
    -1,
    1.5,
    1e99,
    true,
    false,
    [],
    {},
    '10.0.0.0/8',
    '1.36',
    '0755',
    'a'.repeat(50_000),
    'a-'.repeat(9_000),
    'a/../b',
    '~',
    '<<',
    '__proto__',
    'constructor',
    '\0',
    '😀',
  ),
  fc.jsonValue({ maxDepth: 3 }),
);
const change = fc.record({
  at: fc.nat(),
  how: fc.constantFrom('set', 'set', 'remove', 'repeat', 'rename'),
  value: anything,
  key: fc.oneof(fc.constantFrom('__proto__', 'toString', 'name', 'port', 'image', 'x'), fc.string()),
});
const typo = fc.record({
  at: fc.nat(),
  drop: fc.nat(3),
  text: fc.constantFrom(
    '',
    '\t',
    ' ',
    '\n',
    '\r\n',
    ': ',
    '- ',
    '&a ',
    '*a',
    '<<: *a\n',
    '"',
    "'",
    '{',
    '}',
    '[',
    ']',
    ',',
    '#',
    '|',
    '>',
    '!x ',
    '!!set ',
    '%',
    '---\n',
    '...\n',
    '? ',
    '\0',
    '\ufeff',
    '@',
    '`',
    '[['.repeat(2_000),
  ),
});
const editsArbitrary = fc.record({
  changes: fc.array(change, { maxLength: 4 }),
  slips: fc.array(typo, { maxLength: 2 }),
  json: fc.boolean(),
});
type Edits = typeof editsArbitrary extends fc.Arbitrary<infer T> ? T : never;
type Change = Edits['changes'][number];

/** Every key of a document with its parent object, depth first. */
const placesOf = (value: unknown): { holder: Record<string, unknown>; key: string }[] =>
  typeof value === 'object' && value !== null
    ? Object.keys(value).flatMap((key) => {
        const holder = value as Record<string, unknown>;
        return [{ holder, key }, ...placesOf(holder[key])];
      })
    : [];

function changeOne(document: unknown, { at, how, value, key: name }: Change): void {
  const places = placesOf(document);
  const place = places[at % places.length];
  if (place === undefined) return;
  const { holder, key } = place;
  if (how === 'set') holder[key] = value;
  else if (how === 'repeat') holder[Array.isArray(holder) ? String(holder.length) : name] = holder[key];
  else if (Array.isArray(holder)) holder.splice(Number(key), 1);
  else {
    const old = holder[key];
    delete holder[key];
    if (how === 'rename') holder[name] = old;
  }
}

function textOf(document: unknown, { changes, slips, json }: Edits): string {
  const changed = structuredClone(document);
  for (const one of changes) changeOne(changed, one);
  const text = json ? JSON.stringify(changed, null, 1) : stringify(changed, { aliasDuplicateObjects: false });
  return slips.reduce((all, { at, drop, text: put }) => {
    const place = at % (all.length + 1);
    return all.slice(0, place) + put + all.slice(place + drop);
  }, text);
}

/** @param use processes the parsed value; like parsing, it may fail only with an `InvalidInput` that has a path */
const property = <S extends z.ZodType>(
  document: unknown,
  schema: S,
  use: (read: z.output<S>) => void | Promise<void>,
) =>
  fc.property(editsArbitrary, async (edits) => {
    try {
      const read = parse(schema, parseYaml(textOf(document, edits), 'it', schema), 'it');
      assert.deepEqual(parse(schema, read, 'it'), read, 'parsing a parsed value does not change it');
      await use(read);
    } catch (error) {
      if (!(error instanceof InvalidInput)) throw error;
      assert.ok(error.message.length <= 2_000, error.message);
      assert.ok(error.issues.length > 0 && error.issues.every(({ path, expected }) => path && expected));
    }
  });

const prices = await readPrices();

test('a fuzzed zone file is planned or refused with a path', () =>
  fc.assert(
    property(
      { ...(example('zone.yaml') as object), image: { id: 'ami-0123456789abcdef0' } },
      zoneSpecSchema,
      (spec) => {
        const plan = planZone(spec, zoneFacts(), nodeUserData);
        assert.ok(formatZonePlan(plan, monthlyCosts(plan.steps, plan.region, prices)));
      },
    ),
    settings,
  ));

test('a fuzzed services file is planned or refused with a path', () => {
  const zoneState = {
    zone: 'zone03',
    environment: 'prod',
    domain: 'zone03.prod.example.com',
    workers: someWorkers(3),
    zoneCreatedAt: '2030-01-01T00:00:00Z',
    publicPorts: [80],
    recorded: {},
  };
  const options = rollOptionsSchema.parse({});
  return fc.assert(
    property(example('services.yml'), servicesSchema, (services) => {
      const plan = planApply({ ground: zoneState, services, running: {}, options, prune: false });
      assert.ok(formatServicesApplyPlan(plan, zoneState));
    }),
    settings,
  );
});

test('a fuzzed recipe is accepted or refused with a path', () => {
  const folder = join(examples, 'images/zone');
  return fc.assert(
    property(example('images/zone/recipe.yaml'), recipeSchema, (recipe) =>
      assertRecipeSourcesExist(recipeSources.parse(recipe), folder, undefined),
    ),
    settings,
  );
});

test('a fuzzed context is accepted or refused with a path', () =>
  fc.assert(
    property(CONTEXT, contextSchema, () => undefined),
    settings,
  ));

test('parseYaml() agrees with JSON.parse() on JSON input', () =>
  fc.assert(
    fc.property(fc.jsonValue(), fc.boolean(), (value, wide) => {
      const text = JSON.stringify(value, null, wide ? '\t' : '');
      assert.deepEqual(parseYaml(text, 'it'), JSON.parse(text));
    }),
    settings,
  ));
