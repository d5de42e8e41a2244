import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { before, test } from 'node:test';

const root = join(import.meta.dirname, '../..');
interface Finding {
  readonly code: string;
  readonly help: string;
  readonly file: string;
}

const IMPORTS = 'eslint(no-restricted-imports)';

/** Lints these files in a temporary project, with the project's rules. */
function lint(files: Readonly<Record<string, string>>): Finding[] {
  const project = mkdtempSync(join(tmpdir(), 'zonewright-lint-'));
  try {
    for (const file of ['oxlint.config.ts', 'tsconfig.json', 'test/tsconfig.json', 'package.json'])
      cpSync(join(root, file), join(project, file));
    symlinkSync(join(root, 'node_modules'), join(project, 'node_modules'));
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(project, path)), { recursive: true });
      writeFileSync(join(project, path), `${text}\n`);
    }
    const oxlint = join(root, 'node_modules/.bin/oxlint');
    const args = ['--type-aware', '--deny-warnings', '--format', 'json', ...Object.keys(files)];
    const { stdout } = spawnSync(process.execPath, [oxlint, ...args], { cwd: project, encoding: 'utf8' });
    const { diagnostics } = JSON.parse(stdout) as {
      diagnostics: { code: string; help?: string; filename: string }[];
    };
    return diagnostics.map(({ code, help, filename }) => ({ code, help: help ?? '', file: filename }));
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}

const importOf = (from: string): string => `import { thing } from '${from}';\nexport const made = thing;`;
const typeImportOf = (from: string): string =>
  `import type { Thing } from '${from}';\nexport type Made = Thing;`;

const VIOLATIONS: ReadonlyArray<readonly [file: string, imports: string, reason: RegExp]> = [
  ['domain/bad.ts', 'node:fs', /is deterministic/],
  ['domain/bad.ts', '@temporalio/common', /is deterministic/],
  ['domain/zone/bad.ts', '../../activities/network/vpc-handlers.ts', /must not import activities/],
  ['domain/bad.ts', '../bin/installation.ts', /must not import bin/],
  ['workflows/bad.ts', '../bin/installation.ts', /must not import bin/],
  ['machine/bad.ts', 'node:os', /is deterministic/],
  ['machine/bad.ts', '../agents/join.ts', /must not import agents/],
  ['agents/bad.ts', '../activities/vpc.ts', /must not import activities/],
  ['agents/bad.ts', '../machine/units.ts', /only the types of machine/],
  ['agents/router/bad.ts', '../presence/presence.ts', /separate programs/],
  ['activities/bad.ts', '../workflows/operation.ts', /must not import workflows/],
  ['activities/node/bad-handler.ts', '../../sandbox/state.ts', /must not import sandbox/],
  ['activities/node/bad-handler.ts', './drain-mutations.ts', /pass it their lease/],
  ['activities/zone/bad-queries.ts', '../network/vpc-handlers.ts', /Queries change nothing/],
  ['activities/zone/bad-queries.ts', '../../workflows/index.ts', /must not import workflows/],
  ['activities/cloud/bad.ts', '../runtime/failures.ts', /holds API clients/],
  ['activities/cloud/aws/bad.ts', '../../runtime/failures.ts', /holds API clients/],
  ['workflows/bad.ts', 'node:crypto', /is deterministic/],
  ['workflows/bad.ts', '@temporalio/client', /is deterministic/],
  ['workflows/bad.ts', '../activities/index.ts', /only the types of activities/],
  ['workflows/runtime/bad.ts', '../zone/create-zone.ts', /belongs in runtime/],
  ['workflows/etcd/bad.ts', '../node/drain.ts', /belongs in runtime/],
  ['clients/bad.ts', '../activities/vpc.ts', /must not import activities/],
  ['clients/cli/bad.ts', '../../workflows/index.ts', /only the types of workflows/],
  ['clients/bad.ts', '../sandbox/up.ts', /must not import sandbox/],
  ['clients/slack/bad.ts', '../cli/node-join.ts', /must not import cli\/ or slack/],
  ['clients/runs/bad.ts', '../slack/text.ts', /must not import cli\/ or slack/],
  ['clients/cli/bad.ts', '../slack/text.ts', /may only start the Slack bot/],
  ['connections/bad.ts', '../clients/cli/program.ts', /must not import clients/],
  ['connections/bad.ts', '../sandbox/state.ts', /must not import sandbox/],
  ['workers/bad.ts', '../clients/cli/program.ts', /must not import clients/],
  ['planning/bad.ts', '../clients/terminal/output.ts', /must not import clients/],
  ['planning/bad.ts', '../workflows/index.ts', /must not import workflows/],
  ['domain/bad.ts', '../planning/plan-operation.ts', /must not import planning/],
  ['workflows/bad.ts', '../planning/plan-operation.ts', /must not import planning/],
  ['activities/zone/bad.ts', '../../planning/plan-operation.ts', /must not import planning/],
  ['workers/bad.ts', '../sandbox/up.ts', /must not import sandbox/],
  ['sandbox/bad.ts', '../workers/main.ts', /must not import workers/],
  ['toolchain/bad.ts', '../sandbox/processes.ts', /must not import sandbox/],
  ['toolchain/bad.ts', '../clients/cli/program.ts', /must not import clients/],
  ['activities/bad.ts', '../connections/contexts.ts', /Of connections/],
  ['sandbox/bad.ts', '../connections/contexts.ts', /Of connections/],
  ['sandbox/hollow-zone/bad.ts', '../../workers/main.ts', /must not import workers/],
  ['domain/bad.ts', './plans/hash.ts', /planners are above/],
  ['domain/zone/state/bad.ts', '../../plans/hash.ts', /planners are above/],
  ...['domain', 'machine', 'agents', 'activities', 'workflows', 'connections'].map(
    (folder) => [`${folder}/bad.ts`, '../toolchain/index.ts', /must not import toolchain/] as const,
  ),
  ['activities/zone/bad-queries.ts', '../../toolchain/index.ts', /must not import toolchain/],
  ['activities/cloud/bad.ts', '../../toolchain/index.ts', /must not import toolchain/],
];

const ALLOWED: ReadonlyArray<readonly [file: string, text: string]> = [
  ['domain/good.ts', importOf('zod')],
  ['domain/zone/good.ts', importOf('../errors.ts')],
  ['machine/good.ts', importOf('../domain/zone.ts')],
  ['agents/good.ts', `${typeImportOf('../machine/units.ts')}\n${importOf('node:fs')}`],
  ['activities/good.ts', importOf('../machine/user-data.ts')],
  [
    'activities/zone/good-mutations.ts',
    `${importOf('../etcd/member-handlers.ts')}\n${importOf('./sweep-queries.ts')}`,
  ],
  ['workflows/good.ts', `${typeImportOf('../activities/index.ts')}\n${importOf('@temporalio/workflow')}`],
  ['workflows/node/good.ts', `${importOf('../shared/zone-manifest.ts')}\n${importOf('../runtime/steps.ts')}`],
  ['clients/good.ts', typeImportOf('../workflows/index.ts')],
  ['clients/cli/good.ts', importOf('../../sandbox/up.ts')],
  ['workers/good.ts', `${importOf('../activities/index.ts')}\n${typeImportOf('../connections/contexts.ts')}`],
  ['toolchain/good.ts', importOf('../domain/errors.ts')],
  ...['clients', 'workers', 'sandbox'].map(
    (folder) => [`${folder}/good.ts`, importOf('../toolchain/index.ts')] as const,
  ),
];

/** Gives each case a unique file name, so that one lint run covers all cases. */
const caseFile = (file: string, at: number): string => file.replace(/[^/]+$/, `${at}-$&`);
let findings: Finding[];
before(() => {
  findings = lint(
    Object.fromEntries([
      ...VIOLATIONS.map(([file, from], at) => [caseFile(file, at), importOf(from)]),
      ...ALLOWED.map(([file, text], at) => [caseFile(file, at), text]),
    ]),
  );
});

for (const [at, [file, from, reason]] of VIOLATIONS.entries()) {
  test(`${dirname(file)} may not import ${from}, and lint says why`, () => {
    const found = findings.filter(
      (finding) => finding.file === caseFile(file, at) && finding.code === IMPORTS,
    );
    assert.equal(found.length, 1, JSON.stringify(found));
    assert.match(found[0]?.help ?? '', reason);
  });
}

for (const [at, [file, text]] of ALLOWED.entries()) {
  test(`${dirname(file)} may import ${text.match(/'(.*)'/)?.[1]}`, () => {
    const found = findings.filter(
      (finding) => finding.file === caseFile(file, at) && finding.code === IMPORTS,
    );
    assert.deepEqual(found, []);
  });
}

test('import cycles are reported, including type-only cycles', () => {
  const found = lint({
    'domain/one.ts': "import { two } from './two.ts';\nexport const one = (): number => two();",
    'domain/two.ts': "import { one } from './one.ts';\nexport const two = (): number => one();",
    'domain/egg.ts': "import type { Hen } from './hen.ts';\nexport type Egg = { readonly of: Hen };",
    'domain/hen.ts': "import type { Egg } from './egg.ts';\nexport type Hen = { readonly of: Egg };",
  });
  const circular = found.filter(({ code }) => code === 'import(no-cycle)').map(({ file }) => file);
  assert.deepEqual(circular.toSorted(), ['domain/egg.ts', 'domain/hen.ts', 'domain/one.ts', 'domain/two.ts']);
});

test('pure code may not use the process global', () => {
  const found = lint({ 'domain/bad.ts': "export const home = (): unknown => process.env['HOME'];" });
  assert.deepEqual(
    found.map(({ code }) => code),
    ['eslint(no-restricted-globals)'],
  );
});

test('planning may import neither the types of workflows nor exit codes', () => {
  const found = lint({
    'planning/types.ts': typeImportOf('../workflows/index.ts'),
    'planning/exit.ts': "export { EXIT } from '../connections/errors.ts';",
  });
  assert.equal(found.filter(({ code }) => code === IMPORTS).length, 2);
});

test('the product builds S3 clients only in one module, which agents may import', () => {
  const builds = "import { S3Client } from '@aws-sdk/client-s3';\nexport const s3 = new S3Client();";
  const found = lint({
    'agents/builds.ts': builds,
    'agents/shares.ts': importOf('../connections/backups/s3-client.ts'),
    'agents/reaches.ts': importOf('../connections/contexts.ts'),
    'connections/backups/s3-client.ts': builds,
  }).filter(({ code }) => code === IMPORTS);
  assert.deepEqual(found.map(({ file }) => file).toSorted(), ['agents/builds.ts', 'agents/reaches.ts']);
});

test('in domain/, only a planner may wait for a client that it is given', () => {
  const awaits = 'export const read = async (get: () => Promise<string>) => (await get()).trim();';
  const found = lint({
    'domain/awaits.ts': awaits,
    'domain/chains.ts': 'export const read = (get: () => Promise<string>) => get().then(Number);',
    'domain/plans/good.ts': awaits,
  });
  assert.deepEqual(found.map(({ file }) => file).toSorted(), ['domain/awaits.ts', 'domain/chains.ts']);
});

test('a floating promise is reported', () => {
  const found = lint({ 'activities/bad.ts': 'const later = async (): Promise<void> => {};\nlater();' });
  assert.deepEqual(
    found.map(({ code }) => code),
    ['typescript(no-floating-promises)'],
  );
});

test("type-aware rules apply to tests, using Node's types", () => {
  const found = lint({
    'test/bad.test.ts': [
      "import { readFile } from 'node:fs/promises';",
      "import { test } from 'node:test';",
      "test('reads', () => {",
      "  readFile('file');",
      '});',
    ].join('\n'),
  });
  assert.deepEqual(
    found.map(({ code }) => code),
    ['typescript(no-floating-promises)'],
  );
});

test('a default export is reported', () => {
  const found = lint({ 'activities/bad.ts': 'export default 1;' });
  assert.deepEqual(
    found.map(({ code }) => code),
    ['import(no-default-export)'],
  );
});
