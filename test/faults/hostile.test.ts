/**
 * Runs bake, create, destroy and the commands of `ROWS` from the CLI in a new, slow and unreliable account (`zonewright
 * sandbox up --aws hostile`). Each must finish, ask only about errors that a user can fix, and leave no duplicate or orphan.
 */
import type { Client } from '@temporalio/client';
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { awsProxy, good, USER_ENV, root, run } from '../system/cli.ts';
import { onlyIfSampled, sample } from '../sampling.ts';
import { answerQuestions } from './harness/answer-questions.ts';
import { MAY_STAY } from './harness/end-state.ts';

/** AWS delays and the product's waits are 30 times shorter. Machines boot at normal speed. */
const SPEED = '30';
const ZONE = 'zone03';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-hostile-'));

const fileOf = (name: string, text: string): string => {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
};
const exampleZone = readFileSync(join(root, 'examples/zone.yaml'), 'utf8')
  // This account has no availability zone `a`.
  .replace('[us-east-1a, us-east-1b, us-east-1c]', '[us-east-1b, us-east-1c, us-east-1d]')
  .replace('recipe: images/zone', `recipe: ${join(root, 'examples/images/zone')}`);
const zoneFile = fileOf('zone.yaml', exampleZone);
const exampleServices = readFileSync(join(root, 'examples/services.yml'), 'utf8');
const services = fileOf('v1.yml', exampleServices);
const nextServices = fileOf('v2.yml', exampleServices.replace('web v1', 'web v2'));

/** Errors that AWS returns once each: quotas were used up after planning, and credentials expire midway. */
const REFUSED: Readonly<Record<string, string>> = {
  CreateVpc: 'VpcLimitExceeded',
  CreateSubnet: 'ExpiredToken',
  AllocateAddress: 'AddressLimitExceeded',
  RunInstances: 'VcpuLimitExceeded',
};

/** Command sequences, each of which returns the account to its previous state. */
const ROWS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'a service is applied, rolled and removed': [
    ['service', 'apply', services, '--zone', ZONE, '--soak', '1s', '--yes'],
    ['service', 'roll', ZONE, 'web', '--file', nextServices, '--soak', '1s', '--yes'],
    ['service', 'apply', fileOf('none.yml', '{}'), '--zone', ZONE, '--prune', '--yes'],
  ],
  'a worker joins and is removed': [
    ['node', 'join', ZONE, '--yes'],
    ['node', 'remove', ZONE, 'worker-2', '--yes'],
  ],
  'a director joins and is removed': [
    ['node', 'join', ZONE, '--role', 'director', '--yes'],
    ['node', 'remove', ZONE, 'director-1', '--yes'],
  ],
  'etcd is backed up, proven and restored on a new director': [
    ['etcd', 'backup', ZONE],
    ['etcd', 'prove', ZONE],
    ['etcd', 'restore', ZONE, 'latest', '--yes'],
  ],
  'a clean-up looks for terminated operations': [['op', 'clean-up']],
};

suite('operations in a hostile account', { timeout: 90 * 60_000 }, () => {
  const over = new AbortController();
  let client: Client;
  let answering: Promise<string[]> = Promise.resolve([]);
  let baseline: readonly string[] = [];

  before(async () => {
    await good('sandbox', 'down');
    await good('sandbox', 'up', '--aws', 'hostile', '--speed', SPEED);
    client = await connectTemporal(loadContext('sandbox'));
    // Images outlive a sandbox. Delete them, so that this test bakes its own.
    await good('image', 'gc', '--keep', '0', '--yes');
    baseline = await listResources();
    answering = answerQuestions(client, over.signal);
  });
  after(async () => {
    over.abort();
    await answering;
    await client.connection.close();
    await good('sandbox', 'down');
    for (const each of [folder, USER_ENV.ZONEWRIGHT_HOME]) rmSync(each, { recursive: true });
  });

  test("a new account's low quota is reported before anything is created", async () => {
    const { code, stderr } = await run('zone', 'create', zoneFile, '--yes');
    assert.match(stderr, /quota of vCPUs .*: 5 — expected a quota of at least \d+, .*Service Quotas/);
    assert.equal(code, 2);
    assert.deepEqual(await listResources(), baseline);
    await awsProxy().quotas({ vCpus: 32 });
  });

  test('an image is baked and a zone is created', async () => {
    const faults = Object.entries(REFUSED).map(([action, code]) => ({
      match: { service: 'ec2', action, times: 1 },
      effect: { kind: 'error' as const, code },
    }));
    await awsProxy().fault(faults);
    await good('zone', 'create', zoneFile, '--yes');
    const created = await listResources();
    assert.ok(created.includes(`natgateway network/nat-gateway-a of ${ZONE}`), created.join('\n'));
    assert.deepEqual(duplicates(created), []);
  });

  const chosen = sample('hostile rows', Object.keys(ROWS), 1);
  for (const [name, commands] of Object.entries(ROWS)) {
    test(name, onlyIfSampled(chosen.includes(name)), async () => {
      const original = await listResources();
      for (const command of commands) await good(...command);
      assert.deepEqual(await listResources(), original);
    });
  }

  test('the zone and its image are deleted without leftovers, and no unexpected question was asked', async () => {
    await good('zone', 'destroy', ZONE, '--yes');
    await good('image', 'gc', '--keep', '0', '--yes');
    assert.deepEqual(await listResources(), baseline);
    over.abort();
    assert.deepEqual([...new Set(await answering)].toSorted(), Object.values(REFUSED).toSorted());
  });
});

/**
 * Lists the account's resources by step, except for documents and shared resources. Two equal lines mean a duplicate.
 * Director slots are masked, because a restore moves the director to another slot.
 */
async function listResources(): Promise<string[]> {
  const items = (await awsProxy().inventory()).filter((item) => !MAY_STAY.test(JSON.stringify(item)));
  const line = ({ kind, id, name = id, tags }: InventoryItem): string => {
    const owner = tags['zonewright:zone'] ?? tags['zonewright:operation'];
    return `${kind} ${owner === undefined ? name : `${tags['zonewright:step']} of ${owner}`}`;
  };
  return items.map((item) => line(item).replace(/director-\d/, 'director')).toSorted();
}

const duplicates = (lines: readonly string[]): string[] =>
  lines.filter((line, at) => lines.indexOf(line) !== at);
