/** The whole sweep of every decision table. Each file runs in a process of its own. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { promisify } from 'node:util';

const folder = join(import.meta.dirname, '../../workflows/decisions');
/** Every case of this file is disturbed already. */
const WITHOUT_SCENARIOS = 'stopped-rolls.test.ts';
const tables = readdirSync(folder).filter(
  (name) =>
    name.endsWith('.test.ts') &&
    name !== WITHOUT_SCENARIOS &&
    readFileSync(join(folder, name), 'utf8').includes('decisionTable('),
);

/** Each part is a gate file, so that the sweep can be sharded and resumed. A table belongs to the first part that matches. */
const PARTS = {
  etcd: /etcd|backup|quorum|restore/,
  nodes: /node/,
  updates: /^(update|migrate|rotate|encrypt|upgrade-kubernetes)/,
  zones: /zone|genesis|drill/,
  others: /./,
};
const partOf = (name) => Object.keys(PARTS).find((part) => PARTS[part].test(name));

export function sweepPart(part: keyof typeof PARTS): void {
  suite(`the sweep of ${part}`, { concurrency: availableParallelism() }, () => {
    for (const name of tables.filter((one) => partOf(one) === part)) test(name, () => sweepTable(name));
  });
}

async function sweepTable(name: string): Promise<void> {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ZONEWRIGHT_EXHAUSTIVE: '1' };
  const args = ['--test-name-pattern=^sweep of', '--test-reporter=spec', join(folder, name)];
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    env,
    maxBuffer: Infinity,
  }).catch((failure) => assert.fail(failure.stdout.replaceAll(/^ *✔.*\n/gm, '')));
  assert.match(stdout, /✔ .* fails after its effect/);
}
