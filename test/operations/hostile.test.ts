/**
 * Bake, create, destroy and the operations of `ROWS`, started from the command line in a new account on a bad day (`zonewright sandbox up --aws hostile`): each is done in
 * the end, having asked for nothing but what a person can mend, with nothing twice and nothing left over.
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
import { front, good, PERSON, root, run } from '../system/person.ts';
import { onlyIfSampled, sample } from '../sampling.ts';
import { answerQuestions } from './harness/asked.ts';
import { MAY_STAY } from './harness/end-state.ts';

/** All that AWS does and all that we wait for it lasts a thirtieth; machines boot as ever. */
const SPEED = '30';
const ZONE = 'zone03';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-hostile-'));

const fileOf = (name: string, text: string): string => {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
};
const exampleZone = readFileSync(join(root, 'examples/zone.yaml'), 'utf8')
  // This account has no zone `a`.
  .replace('[us-east-1a, us-east-1b, us-east-1c]', '[us-east-1b, us-east-1c, us-east-1d]')
  .replace('recipe: images/zone', `recipe: ${join(root, 'examples/images/zone')}`);
const zoneFile = fileOf('zone.yaml', exampleZone);
const exampleServices = readFileSync(join(root, 'examples/services.yml'), 'utf8');
const services = fileOf('v1.yml', exampleServices);
const nextServices = fileOf('v2.yml', exampleServices.replace('web v1', 'web v2'));

/** What AWS refuses once each: others have used up what was there when the plan was made, and credentials end in the middle. */
const REFUSED: Readonly<Record<string, string>> = {
  CreateVpc: 'VpcLimitExceeded',
  CreateSubnet: 'ExpiredToken',
  AllocateAddress: 'AddressLimitExceeded',
  RunInstances: 'VcpuLimitExceeded',
};

/** What a person does, each line back to where it began but for the first, which the last takes away. */
const ROWS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'a service comes, is rolled and goes': [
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
  'etcd is backed up, proven and brought back on another director': [
    ['etcd', 'backup', ZONE],
    ['etcd', 'prove', ZONE],
    ['etcd', 'restore', ZONE, 'latest', '--yes'],
  ],
  'what others ended is looked for': [['op', 'clean-up']],
};

suite('operations in a hostile account', { timeout: 90 * 60_000 }, () => {
  const over = new AbortController();
  let client: Client;
  let answering: Promise<string[]> = Promise.resolve([]);
  let ground: readonly string[] = [];

  before(async () => {
    await good('sandbox', 'down');
    await good('sandbox', 'up', '--aws', 'hostile', '--speed', SPEED);
    client = await connectTemporal(loadContext('sandbox'));
    // Images stay when a sandbox goes: this one bakes its own.
    await good('image', 'gc', '--keep', '0', '--yes');
    ground = await things();
    answering = answerQuestions(client, over.signal);
  });
  after(async () => {
    over.abort();
    await answering;
    await client.connection.close();
    await good('sandbox', 'down');
    for (const each of [folder, PERSON.ZONEWRIGHT_HOME]) rmSync(each, { recursive: true });
  });

  test('what a new account may not have yet is said before anything is made', async () => {
    const { code, stderr } = await run('zone', 'create', zoneFile, '--yes');
    assert.match(stderr, /quota of vCPUs .*: 5 — expected \d+, .*Service Quotas/);
    assert.equal(code, 2);
    assert.deepEqual(await things(), ground);
    await front().quotas({ vCpus: 32 });
  });

  test('an image is baked, a zone is made', async () => {
    const faults = Object.entries(REFUSED).map(([action, code]) => ({
      match: { service: 'ec2', action, times: 1 },
      effect: { kind: 'error' as const, code },
    }));
    await front().fault(faults);
    await good('zone', 'create', zoneFile, '--yes');
    const there = await things();
    assert.ok(there.includes(`natgateway network/nat-gateway-a of ${ZONE}`), there.join('\n'));
    assert.deepEqual(twice(there), []);
  });

  const chosen = sample('hostile rows', Object.keys(ROWS), 1);
  for (const [name, commands] of Object.entries(ROWS)) {
    test(name, onlyIfSampled(chosen.includes(name)), async () => {
      const before_ = await things();
      for (const command of commands) await good(...command);
      assert.deepEqual(await things(), before_);
    });
  }

  test('the zone is destroyed, its image removed: nothing stays, and nobody was asked for anything else', async () => {
    await good('zone', 'destroy', ZONE, '--yes');
    await good('image', 'gc', '--keep', '0', '--yes');
    assert.deepEqual(await things(), ground);
    over.abort();
    assert.deepEqual([...new Set(await answering)].toSorted(), Object.values(REFUSED).toSorted());
  });
});

/**
 * What is in the account, but for documents and what all zones share: a line for each thing, by the step that it stands for. So two
 * equal lines are a thing that was made twice. After a restore another slot has the director.
 */
async function things(): Promise<string[]> {
  const items = (await front().inventory()).filter((item) => !MAY_STAY.test(JSON.stringify(item)));
  const line = ({ kind, id, name = id, tags }: InventoryItem): string => {
    const owner = tags['zonewright:zone'] ?? tags['zonewright:operation'];
    return `${kind} ${owner === undefined ? name : `${tags['zonewright:step']} of ${owner}`}`;
  };
  return items.map((item) => line(item).replace(/director-\d/, 'director')).toSorted();
}

const twice = (lines: readonly string[]): string[] => lines.filter((line, at) => lines.indexOf(line) !== at);
