/** The same script runs with an earlier release and with this checkout. Lists of names cannot show what real output lacks. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { runTool } from '../services/applications.ts';
import { application, asYaml, deployment } from '../services/manifest-fixtures.ts';
import { obtainCheckout } from '../system/old-checkout.ts';
import { RELEASE_COMMITS } from './commits.ts';
import { Installation } from './installation.ts';
import { runUserScript } from './user-script.ts';

const ROOT = join(import.meta.dirname, '../..');
const PREVIOUS = Object.keys(RELEASE_COMMITS).findLast((one) => one !== ZONEWRIGHT_VERSION);

/** By release, the facts that this checkout lacks on purpose. `docs/reference/deprecations.md` explains each. */
const EXCEPTIONS = {
  '0.4.0': [
    // A release of manifests prints its application's id.
    /^(detached apply|outcome|operation by fixed id|service|pruning apply) \.json\.operation(\.id)? = services-zone03$/,
    // `object` is a Deployment, without the fields that zonewright adds.
    /\.object\.(metadata\.labels|spec\.(serviceName|ordinals|podManagementPolicy|updateStrategy|selector))/,
    /\.object\.spec\.template\.(metadata\.\w+\.zonewright\.dev|spec\.readinessGates)/,
    // All services of an application count as adjusted when its manifests change.
    /^pruning apply \.json\.result\.unchanged\[\]/,
    // A services file does not cover an application that was applied by itself.
    /of a services file \.json\.(plan\.gone|result\.left)\[\]/,
  ],
  // These steps failed in 0.5.0.
  '0.5.0': [/^(validate|[\w ]+ by fixed id) /],
};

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

const namesOf = async ({ zone }, kinds) =>
  (await runTool(zone, 'kubectl', ['get', kinds, '--namespace=shop', '-o=name'])).split('\n');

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
    ['unknown operation', 'late abort by fixed id'],
    JSON.stringify(failed),
  );
});

for (const release of new Set(['0.4.0', PREVIOUS])) {
  test(`the script runs with ${release}, and this checkout prunes what it has applied`, async (t) => {
    const user = await runScript(t, release, await obtainCheckout(release));
    await user.serve(ROOT);
    await applyManifests(user, [deployment('other')], '--prune');
    assert.deepEqual((await applyManifests(user, application('shop', { tag: '3' }), '--prune')).removed, [
      'tasks',
    ]);
    const { json } = await user.run('service list zone03');
    assert.deepEqual(json.services.map(({ service }) => service).toSorted(), ['other', 'shop']);
  });

  test(`the script gets the exit codes, ids and fields that it got from ${release}`, () => {
    const lost = [...factsOfSteps(outputs[release]).difference(factsOfSteps(outputs[ZONEWRIGHT_VERSION]))];
    const exceptions = EXCEPTIONS[release] ?? [];
    assert.deepEqual(
      lost.filter((fact) => !exceptions.some((one) => one.test(fact))),
      [],
    );
    assert.deepEqual(
      exceptions.filter((one) => !lost.some((fact) => one.test(fact))),
      [],
    );
  });

  test(`the library's types can be read and written as those of ${release}`, async (t) => {
    const { folder } = createTestUser(t);
    const typesIn = (checkout) => JSON.stringify(join(checkout, 'clients/library/operation-types.ts'));
    const program = `import type * as Old from ${typesIn(await obtainCheckout(release))};
      import type * as New from ${typesIn(ROOT)};
      // What a program gets when it reads each field.
      type Read<T> = unknown extends T ? T : T extends string | number ? T : T extends readonly (infer I)[] ? readonly Read<I>[]
        : T extends object ? { [K in keyof Required<T>]: Read<T[K]> } : T;
      // A known issue: no type lets 0.4.0 write "spot: null" and 0.5.0 read "spot".
      type Pool = NonNullable<Old.ZoneFile['workers']>[number];
      type OldZoneFile = Omit<Old.ZoneFile, 'workers'> & { workers: readonly (Omit<Pool, 'spot'> & { spot?: NonNullable<Pool['spot']> })[] };
      export const write = (all: [OldZoneFile, Old.ServicesFile, Old.OperationInputs]): [New.ZoneFile, New.ServicesFile, New.OperationInputs] => all;
      export const readZone = (file: Read<New.ZoneFile>): Old.ZoneFile => file;
      export const readServices = (file: Read<New.ServicesFile>): Old.ServicesFile => file;
      export const readResults = (results: New.OperationResults): Old.OperationResults => results;`;
    writeFileSync(join(folder, 'program.ts'), program);
    const flags = ['--strict', '--noEmit', '--skipLibCheck', '--allowImportingTsExtensions', 'program.ts'];
    const { status, stdout } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), flags, {
      cwd: folder,
      encoding: 'utf8',
    });
    assert.deepEqual([status, stdout], [0, '']);
  });
}

test('the apply that converts StatefulSets prunes them, and keeps the objects of a renamed Deployment', async (t) => {
  const user = await install(t, ROOT);
  const [shop, ...objects] = application('shop');
  await user.reportRelease('0.4.0');
  await applyManifests(user, [shop, ...objects, deployment('tasks')]);
  await user.reportRelease(ZONEWRIGHT_VERSION);
  const renamed = [{ ...shop, metadata: { name: 'store' } }, ...objects];
  assert.deepEqual((await applyManifests(user, renamed, '--prune')).removed, ['shop', 'tasks']);
  assert.deepEqual(await namesOf(user, 'statefulsets,deployments'), ['deployment.apps/store']);
  // An apply repairs every object that is missing.
  assert.deepEqual((await applyManifests(user, renamed)).unchanged, ['store']);
});
