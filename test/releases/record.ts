/**
 * Records the samples of a release. Later releases must keep every listed name, and read every file.
 *
 * - `commands.txt`: commands, arguments, flags, choices and defaults
 * - `workflows.txt`: workflow types, updates, signals and queries
 * - `input-fields.txt`, `file-keys.txt`: every key of the operations' inputs and of users' files
 * - `json-fields.txt`: fields of `--json` documents, plans and workflow results, read from their types
 * - `border-activities.txt`: the activities that a border serves
 * - `inputs/`: the input of each operation, from the recorded histories
 * - `files/`: the YAML of the release's examples and docs
 * - `outputs/`: real `--json` output and exit codes of commands that need no server
 * - `stored/`: stored documents, which must be read without loss
 * - `attached-cluster/`: since 0.4.0, the bucket of an attached cluster with a real, encrypted backup
 * - `zone/`: the zone store of a zone that ran on machines, with its backup
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { FILE_SCHEMAS } from '../../schema/schemas.ts';
import { recordAttachedBucket } from './record-attached.ts';
import { recordStoredSamples } from './record-stored.ts';
import { recordZone } from './record-zone.ts';
import { fileSamples, inputSamples, outputSamples, type Samples } from './samples.ts';
import { SECTIONS } from './sections.ts';
import { ROOT } from './surface.ts';
import { findTests } from '../runner/files.ts';
import { gateProblem } from '../runner/gate-passes.ts';
import { selectTests } from '../runner/suites.ts';

/**
 * Records what today's code produces into `folder`. A recording that fails leaves nothing there.
 *
 * @param histories folder of the release's recorded histories, from which inputs and stored documents are taken
 * @throws {Error} if `folder` exists, if `histories` does not, or if a gate file has not passed on today's code
 */
export async function recordRelease(folder: string, histories: string): Promise<void> {
  const action = `Cannot record "${relative(ROOT, folder)}"`;
  if (existsSync(folder))
    throw new Error(`${action}: a release is never recorded over; raise the version in package.json`);
  if (!existsSync(histories))
    throw new Error(`${action}: it has no histories yet; run "node test/workflows/replay/record.ts" first`);
  const problem = gateProblem(ROOT, selectTests(findTests(ROOT), 'gate'));
  if (problem !== undefined) throw new Error(`${action}: ${problem}`);
  const samples: Samples = {
    ...inputSamples(histories),
    ...fileSamples(ROOT, FILE_SCHEMAS),
    ...outputSamples(ROOT),
  };
  for (const [section, linesOf] of Object.entries(SECTIONS))
    samples[`${section}.txt`] = `${(await linesOf(ROOT)).join('\n')}\n`;
  const draft = mkdtempSync(join(tmpdir(), 'zonewright-release-'));
  try {
    await recordStoredSamples(join(draft, 'stored'), histories);
    await recordAttachedBucket(join(draft, 'attached-cluster'));
    await recordZone(join(draft, 'zone'));
    writeSamples(draft, samples);
    cpSync(draft, folder, { recursive: true });
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

function writeSamples(folder: string, samples: Samples): void {
  for (const [path, text] of Object.entries(samples)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}
