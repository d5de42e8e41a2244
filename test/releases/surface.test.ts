/** Programs that were written for the previous release keep working, and the files of every release are still read. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { suite, test } from 'node:test';
import { readServices } from '../../planning/services/read-services.ts';
import { readYamlFile } from '../../planning/input/yaml-file.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { FILE_SCHEMAS } from '../../schema/schemas.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { runWithEnv } from '../clients/cli/in-process.ts';
import { EXCEPTIONS } from './exceptions.ts';
import { recordRelease } from './record.ts';
import { exampleUser, fieldsOfValue, type OutputSample } from './samples.ts';
import { SECTIONS, type Section } from './sections.ts';
import { releasedVersions } from './pages.ts';
import { breaksBetween, RELEASES, ROOT } from './surface.ts';
import { RELEASE_COMMITS } from './commits.ts';

const releases = readdirSync(RELEASES);
const read = (path: string): string => readFileSync(join(RELEASES, path), 'utf8');

function samplesOf(release: string, pattern: string): string[] {
  const paths = globSync(`${release}/${pattern}`, { cwd: RELEASES });
  assert.notEqual(paths.length, 0, `${release} has no ${pattern}`);
  return paths;
}

/** Sample files that use a form that is unsafe or has been removed. The refusal must name the cause. */
const REFUSED_FILES: Readonly<Record<string, RegExp>> = {
  '0.1.0/files/context/docker-compose.yaml': /"temporal\.plaintext: true" allows connecting without TLS/,
  '0.1.0/files/slack-policy/docs-slack-2.yaml': /temporalUi: .* no such key/,
};

test('every release with a release date has samples', () => {
  const released = releasedVersions();
  assert.ok(released.includes('0.1.0'));
  const missing = released.filter((release) => !releases.includes(release));
  assert.deepEqual(missing, [], 'run "npm run record-release" on that release');
});

suite(`programs for ${PREVIOUS_RELEASE}`, () => {
  // No program calls a border's activities. `border-activities.test.ts` reads that section.
  for (const section of (Object.keys(SECTIONS) as Section[]).filter((one) => one !== 'border-activities'))
    test(`every line of its ${section}.txt is still supported`, async () => {
      const released = read(`${PREVIOUS_RELEASE}/${section}.txt`).trimEnd().split('\n');
      const breaks = breaksBetween(released, await SECTIONS[section](ROOT));
      const exceptions = EXCEPTIONS.filter((one) => one.section === section);
      const unexplained = breaks.filter((line) => !exceptions.some(({ lines }) => lines.test(line)));
      assert.deepEqual(unexplained, [], 'programs would break');
      const unused = exceptions.filter(({ lines }) => !breaks.some((line) => lines.test(line)));
      assert.deepEqual(unused, [], 'exceptions that are no longer needed');
    });

  test('its workflow inputs are accepted', () => {
    for (const path of samplesOf(PREVIOUS_RELEASE, 'inputs/*.json')) {
      const type = basename(path, '.json') as OperationType;
      assert.doesNotThrow(() => parse(operations[type].input, JSON.parse(read(path)), path));
    }
  });

  test('commands still print its JSON fields and use its exit codes', async (t) => {
    const env = exampleUser(createTestUser(t).folder);
    for (const path of samplesOf(PREVIOUS_RELEASE, 'outputs/*.json')) {
      const { args, exitCode, document } = JSON.parse(read(path)) as OutputSample;
      const { code, stdout } = await runWithEnv(env, ...args);
      assert.equal(code, exitCode, path);
      const fields = fieldsOfValue(JSON.parse(stdout));
      const gone = fieldsOfValue(document).filter((field) => !fields.includes(field));
      assert.deepEqual(gone, [], path);
    }
  });
});

for (const release of releases) {
  suite(`samples of ${release}`, () => {
    test('its user files are accepted, or refused with their cause', async () => {
      for (const path of samplesOf(release, 'files/*/*.yaml')) {
        const refusal = REFUSED_FILES[path];
        if (refusal === undefined) await assert.doesNotReject(readUserFile(path));
        else await assert.rejects(readUserFile(path), refusal);
      }
    });

    test('it cannot be recorded over', async () => {
      await assert.rejects(recordRelease(join(RELEASES, release), ROOT), /a release is never recorded over/);
    });
  });
}

async function readUserFile(path: string): Promise<unknown> {
  const kind = basename(dirname(path)) as keyof typeof FILE_SCHEMAS;
  const file = join(RELEASES, path);
  return kind === 'services'
    ? readServices(file)
    : parse(FILE_SCHEMAS[kind], await readYamlFile(file, path, FILE_SCHEMAS[kind]), path);
}

test('a release cannot be recorded before its histories', async (t) => {
  const { folder } = createTestUser(t);
  await assert.rejects(recordRelease(join(folder, 'samples'), join(folder, 'histories')), /no histories yet/);
  assert.deepEqual(readdirSync(folder), []);
});

test('the commit of every earlier release is known', () => {
  const earlier = (versions) => versions.filter((one) => one !== ZONEWRIGHT_VERSION);
  assert.deepEqual(
    earlier(Object.keys(RELEASE_COMMITS)),
    earlier(releases),
    'add it to test/releases/commits.ts',
  );
});

test('npm run record-release refuses a version that has no histories or is already recorded', (t) => {
  if (
    existsSync(join(ROOT, 'test/fixtures/histories', ZONEWRIGHT_VERSION)) &&
    !releases.includes(ZONEWRIGHT_VERSION)
  )
    return t.skip('it would record this release');
  const { status, stderr } = spawnSync('npm', ['run', '--silent', 'record-release'], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  assert.equal(status, 1);
  assert.match(stderr, /^error: Cannot record /m);
});

test('a break is a line that has gone, or a new requirement on something that existed', () => {
  const released = ['z a', 'z a --old', 'z a --x', 'z a --x: required', 'Type .a'];
  const current = [
    'z a',
    'z a --x',
    'z a --y <value>',
    'z a --y <value>: required',
    'z b',
    'z b <argument 1>',
    'z b <argument 1>: required',
    'Type .a',
    'Type .b',
    'Type .b: required',
    'Type .c',
    'Type .c.d',
    'Type .c.d: required',
  ];
  assert.deepEqual(breaksBetween(released, current), [
    'z a --old',
    'z a --y <value>: required',
    'Type .b: required',
  ]);
});
