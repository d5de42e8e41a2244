/** TypeScript that was written for the previous release compiles against today's types. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { PREVIOUS_RELEASE } from '../../../domain/release.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** The previous release needs a program, and this release may have one already. */
const releases = new Set([PREVIOUS_RELEASE, ...readdirSync(join(import.meta.dirname, 'programs'))]);

for (const release of releases)
  test(`the programs of ${release} compile`, (t) => {
    const files = globSync(join(import.meta.dirname, 'programs', release, '*.ts'));
    assert.notEqual(files.length, 0, `add a program to test/clients/library/programs/${release}`);
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-programs-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const project = join(folder, 'tsconfig.json');
    const compilerOptions = {
      strict: true,
      noEmit: true,
      target: 'es2022',
      module: 'nodenext',
      skipLibCheck: true,
      allowImportingTsExtensions: true,
      typeRoots: [join(ROOT, 'node_modules/@types')],
      types: ['node'],
      // The package's declarations are built from these files.
      paths: {
        zonewright: [join(ROOT, 'clients/library/api.ts')],
        'zonewright/workflow': [join(ROOT, 'clients/library/workflow-api.ts')],
      },
    };
    writeFileSync(project, JSON.stringify({ compilerOptions, files }));
    const { status, stdout } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), ['--project', project], {
      encoding: 'utf8',
    });
    assert.deepEqual([status, stdout], [0, '']);
  });
