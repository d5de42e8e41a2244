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
    for (const file of ['.oxlintrc.json', 'tsconfig.json', 'test/tsconfig.json', 'package.json'])
      cpSync(join(root, file), join(project, file));
    symlinkSync(join(root, 'node_modules'), join(project, 'node_modules'));
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(project, path)), { recursive: true });
      writeFileSync(join(project, path), `${text}\n`);
    }
    const oxlint = join(root, 'node_modules/.bin/oxlint');
    const args = ['--type-aware', '--deny-warnings', '--format', 'json', ...Object.keys(files)];
    const { stdout } = spawnSync(oxlint, args, { cwd: project, encoding: 'utf8' });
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
  ['domain/bad.ts', 'node:fs', /no Node/],
  ['domain/bad.ts', '@temporalio/common', /pure libraries/],
  ['domain/zone/bad.ts', '../../activities/network/vpc-handlers.ts', /Imports point one way/],
  ['domain/bad.ts', '../bin/installation.ts', /Imports point one way/],
  ['workflows/bad.ts', '../bin/installation.ts', /Imports point one way/],
  ['machine/bad.ts', 'node:os', /no Node/],
  ['machine/bad.ts', '../agents/join.ts', /Imports point one way/],
  ['agents/bad.ts', '../activities/vpc.ts', /domain\/ only/],
  ['agents/bad.ts', '../machine/units.ts', /types of machine\/ only/],
  ['agents/router/bad.ts', '../presence/presence.ts', /separate programs/],
  ['activities/bad.ts', '../workflows/operation.ts', /Imports point one way/],
  ['activities/node/bad-handler.ts', '../../sandbox/state.ts', /may import the sandbox/],
  ['activities/node/bad-handler.ts', './drain-mutations.ts', /pass it their lease/],
  ['activities/zone/bad-queries.ts', '../network/vpc-handlers.ts', /Queries change nothing/],
  ['activities/zone/bad-queries.ts', '../../workflows/index.ts', /Imports point one way/],
  ['activities/cloud/bad.ts', '../runtime/failures.ts', /holds API clients/],
  ['activities/cloud/aws/bad.ts', '../../runtime/failures.ts', /holds API clients/],
  ['workflows/bad.ts', 'node:crypto', /Not deterministic/],
  ['workflows/bad.ts', '@temporalio/client', /Not deterministic/],
  ['workflows/bad.ts', '../activities/index.ts', /types of activities only/],
  ['workflows/runtime/bad.ts', '../zone/create-zone.ts', /belongs in runtime/],
  ['workflows/etcd/bad.ts', '../node/drain.ts', /belongs in runtime/],
  ['clients/bad.ts', '../activities/vpc.ts', /must not import activities/],
  ['clients/cli/bad.ts', '../../workflows/index.ts', /types of workflows only/],
  ['clients/bad.ts', '../sandbox/up.ts', /may import the sandbox/],
  ['clients/slack/bad.ts', '../cli/node-join.ts', /must not import cli\/ or slack/],
  ['clients/runs/bad.ts', '../slack/text.ts', /must not import cli\/ or slack/],
  ['clients/cli/bad.ts', '../slack/text.ts', /may only start the Slack bot/],
  ['connections/bad.ts', '../clients/cli/program.ts', /domain\/ only/],
  ['connections/bad.ts', '../sandbox/state.ts', /domain\/ only/],
  ['workers/bad.ts', '../clients/cli/program.ts', /must not import clients/],
  ['planning/bad.ts', '../clients/terminal/output.ts', /must not import either/],
  ['planning/bad.ts', '../workflows/index.ts', /types of workflows only/],
  ['domain/bad.ts', '../planning/plan-operation.ts', /Imports point one way/],
  ['workflows/bad.ts', '../planning/plan-operation.ts', /Imports point one way/],
  ['activities/zone/bad.ts', '../../planning/plan-operation.ts', /only the EC2 readers/],
  ['workers/bad.ts', '../sandbox/up.ts', /may import the sandbox/],
  ['sandbox/bad.ts', '../workers/main.ts', /emulates AWS/],
  ['toolchain/bad.ts', '../sandbox/processes.ts', /imports domain\/ only/],
  ['toolchain/bad.ts', '../clients/cli/program.ts', /imports domain\/ only/],
  ...['domain', 'machine', 'agents', 'activities', 'workflows', 'connections'].map(
    (folder) =>
      [
        `${folder}/bad.ts`,
        '../toolchain/index.ts',
        /only clients, planning, workers and the sandbox/,
      ] as const,
  ),
  [
    'activities/zone/bad-queries.ts',
    '../../toolchain/index.ts',
    /only clients, planning, workers and the sandbox/,
  ],
  ['activities/cloud/bad.ts', '../../toolchain/index.ts', /only clients, planning, workers and the sandbox/],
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
  ['workflows/node/good.ts', `${importOf('../manifest/manifest.ts')}\n${importOf('../runtime/steps.ts')}`],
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
