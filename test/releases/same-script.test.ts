/** The same script runs with the previous release and with this checkout. Lists of names cannot show what real output lacks. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { application, asYaml, deployment } from '../services/manifest-fixtures.ts';
import { obtainCheckout } from '../system/old-checkout.ts';
import { Installation } from './installation.ts';
import { runUserScript } from './user-script.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The facts that this checkout lacks on purpose. Its release notes explain each. */
const EXCEPTIONS = [
  // A plan lists a Deployment only under `releases`.
  /^(first|second) plan \.json\.plan\.(rolls\[\]|adjustments\[\]|unchanged\[\]|gone\[\]|placements\.|changes\.)/,
  /^plan of a (scale|roll) \.json\.plan\.(?!hash)/,
  /^service \.json\.placement/,
  // `/healthz` lists only processes.
  /^health \.json\.processes\[\]\.name = (metrics|cluster-prod)$/,
  /^plan of a services file \.json\.plan\.rolls\[\]\.options\.soakSeconds/,
];

/** The fields whose values a script acts on. Of the others, only the type is compared. */
const EXACT =
  /(^\.(code|json\.(format|state|operation|operation\.(id|type|state)|error\.type))|\.(service|processes\[\]\.name)|\.(removed|left|choices)\[\])$/;

const withoutRunSuffix = (value) => String(value).replace(/\.[0-9a-f]{8}$/, '');

function factsOf(value, path = '') {
  if (Array.isArray(value)) return [`${path}: list`, ...value.flatMap((item) => factsOf(item, `${path}[]`))];
  if (value === null || typeof value !== 'object')
    return [
      `${path}: ${value === null ? 'null' : typeof value}`,
      ...(EXACT.test(path) ? [`${path} = ${withoutRunSuffix(value)}`] : []),
    ];
  return [
    `${path}: object`,
    ...Object.entries(value).flatMap(([key, item]) => factsOf(item, `${path}.${key}`)),
  ];
}

const factsOfSteps = (steps) =>
  new Set(
    Object.entries(steps).flatMap(([name, { code, json }]) =>
      factsOf({ code, json }).map((fact) => `${name} ${fact}`),
    ),
  );

/** `/healthz` of a context without zones that has an attached cluster. An idle worker does not read the cluster's file. */
async function healthOfBackupContext(user, checkout) {
  user.write('attached/backups/prod.json', '{}');
  return { json: await user.serve(checkout, 'backups') };
}

async function applyManifests(user, objects, ...flags) {
  user.write('app.yaml', asYaml(objects));
  const line = ['service apply app.yaml --zone zone03 --namespace shop --soak 0s --yes', ...flags].join(' ');
  const { code, json, stderr } = await user.run(line);
  assert.equal(code, 0, stderr + JSON.stringify(json));
  return json.result;
}

async function install(t, checkout) {
  const user = new Installation();
  t.after(() => user.stop());
  await user.start(checkout);
  return user;
}

/** By release, what the script has printed. */
const outputs = {};

async function runScript(t, release, checkout) {
  const user = await install(t, checkout);
  const steps = await runUserScript(user);
  outputs[release] = { ...steps, health: await healthOfBackupContext(user, checkout) };
  return user;
}

test('the script runs with this checkout', async (t) => {
  await runScript(t, ZONEWRIGHT_VERSION, ROOT);
  const failed = Object.entries(outputs[ZONEWRIGHT_VERSION]).filter(([, { code = 0 }]) => code !== 0);
  assert.deepEqual(
    failed.map(([name]) => name),
    ['unknown operation', 'late abort'],
    JSON.stringify(failed),
  );
});

test(`the script runs with ${PREVIOUS_RELEASE}, and this checkout prunes what it has applied`, async (t) => {
  const user = await runScript(t, PREVIOUS_RELEASE, await obtainCheckout(PREVIOUS_RELEASE));
  await user.serve(ROOT);
  await applyManifests(user, [deployment('other')], '--prune');
  assert.deepEqual((await applyManifests(user, application('shop', { tag: '3' }), '--prune')).removed, [
    'tasks',
  ]);
  const { json } = await user.run('service list zone03');
  assert.deepEqual(json.services.map(({ service }) => service).toSorted(), ['other', 'shop']);
});

test(`the script gets the exit codes, ids and fields that it got from ${PREVIOUS_RELEASE}`, () => {
  const lost = [
    ...factsOfSteps(outputs[PREVIOUS_RELEASE]).difference(factsOfSteps(outputs[ZONEWRIGHT_VERSION])),
  ];
  assert.deepEqual(
    lost.filter((fact) => !EXCEPTIONS.some((one) => one.test(fact))),
    [],
  );
  assert.deepEqual(
    EXCEPTIONS.filter((one) => !lost.some((fact) => one.test(fact))),
    [],
  );
});

test(`the library's types can be read and written as those of ${PREVIOUS_RELEASE}`, async (t) => {
  const { folder } = createTestUser(t);
  const typesIn = (checkout) => JSON.stringify(join(checkout, 'clients/library/operation-types.ts'));
  const program = `import type * as Old from ${typesIn(await obtainCheckout(PREVIOUS_RELEASE))};
      import type * as New from ${typesIn(ROOT)};
      // What a program gets when it reads each field.
      type Read<T> = unknown extends T ? T : T extends string | number ? T : T extends readonly (infer I)[] ? readonly Read<I>[]
        : T extends object ? { [K in keyof Required<T>]: Read<T[K]> } : T;
      export const write = (all: [Old.ZoneFile<'exact'>, Old.ServicesFile<'exact'>, Old.OperationInputs]): [New.ZoneFile, New.ServicesFile, New.OperationInputs] => all;
      export const readZone = (file: Read<New.ZoneFile>): Old.ZoneFile<'exact'> => file;
      export const readServices = (file: Read<New.ServicesFile>): Old.ServicesFile<'exact'> => file;
      export const readResults = (results: New.OperationResults): Old.OperationResults => results;`;
  writeFileSync(join(folder, 'program.ts'), program);
  const flags = ['--strict', '--noEmit', '--skipLibCheck', '--allowImportingTsExtensions', 'program.ts'];
  const { status, stdout } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), flags, {
    cwd: folder,
    encoding: 'utf8',
  });
  assert.deepEqual([status, stdout], [0, '']);
});
