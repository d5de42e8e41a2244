import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { iamPolicyNamesFor } from '../../domain/aws/worker-roles.ts';
import { contextSchema } from '../../domain/context.ts';
import { backupFolder } from '../../domain/etcd/backup.ts';
import { describeCopy, replicaKeys } from '../../domain/backups/replica.ts';
import { replicaKeepDays } from '../../domain/iam/replica-stack.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { parse } from '../../domain/input/parse.ts';
import { backupResponses } from '../workflows/decisions/backup-responses.ts';
import type { World } from '../workflows/decisions/world.ts';

const replica = { bucket: 'copies', region: 'eu-west-1', kmsKey: 'alias/zonewright-replica' };
const objectLock = { mode: 'compliance', days: 30 } as const;

suite('the context refuses a replica with', () => {
  for (const [what, changes, message] of [
    ["the zone store's bucket", { bucket: 'store' }, /replica\.bucket.*other than "store.bucket"/],
    ["the zone store's key", { kmsKey: 'alias/zonewright' }, /replica\.kmsKey.*a key of its own/],
    ['a key that AWS manages', { kmsKey: 'alias/aws/s3' }, /replica\.kmsKey.*an alias such as/],
    ['a key in another region', { kmsKey: 'arn:aws:kms:us-east-1:123456789012:key/1' }, /replica's region/],
    ['a user for a role', { role: 'arn:aws:iam::123456789012:user/x' }, /replica\.role.*ARN of a role/],
    ['copies that expire while locked', { objectLock, keepDays: 29 }, /replica\.keepDays.*at least 30/],
  ] as const)
    test(what, () => {
      const context = {
        temporal: { address: '127.0.0.1:7233', namespace: 'prod' },
        aws: { region: 'us-east-1' },
        store: { bucket: 'store', replica: { ...replica, ...changes } },
        environment: { name: 'prod', domain: 'prod.example.com' },
      };
      assert.throws(() => parse(contextSchema, context, 'the context'), message);
    });
});

test('copies are kept for two weeks by default, and at least as long as they are locked', () => {
  assert.deepEqual(
    [replica, { ...replica, objectLock }, { ...replica, keepDays: 3 }].map(replicaKeepDays),
    [14, 30, 3],
  );
});

test('a replica changes only the policy of the pki worker, which can neither delete nor decrypt a copy', () => {
  const place = { region: 'us-east-1', accountId: '123456789012', bucket: 'store' };
  const added = iamPolicyNamesFor().flatMap((host) =>
    workerPolicy(host, { ...place, replica })
      .Statement.slice(workerPolicy(host, place).Statement.length)
      .flatMap(({ Action }) => Action.map((action) => `${host} ${action}`)),
  );
  assert.notDeepEqual(added, []);
  for (const one of added)
    assert.match(one, /^pki (s3:(Get\w+|List\w+|PutObject|AbortMultipartUpload)|kms:Encrypt)$/);
});

suite('the state of a copy', async () => {
  const name = { zone: 'zone03', domain: 'zone03.prod.example.com', backup: 'nightly' };
  const folder = backupFolder(name.zone, name.backup);
  const input = { ...name, bucket: 'store', folder, operation: 'prove' };
  const snapshot = await backupResponses['etcd.snapshot'](input, {} as World);
  const proof = await backupResponses['etcd.prove'](input, {} as World);
  const at = snapshot.startedAt;
  const claim = { format: 1, ...name, zoneCreatedAt: at, actor: 'alice', startedAt: at };
  const record = { format: 1, claim, snapshot, proof, snapshotVersionId: 'v7', copiedAt: at };
  const versions = [{ key: replicaKeys(folder).snapshot, versionId: 'v7' }];
  for (const [state, when, changes] of [
    ['proven', 'it is complete', {}],
    ['partly proven', 'its proof skipped a check', { proof: { ...proof, verdict: 'partly proven' } }],
    ['incomplete', 'its snapshot has expired', { snapshotVersionId: 'v6' }],
    ['incomplete', 'its recovery set has expired', { recoverySet: { versionId: 'v7', sha256: '' } }],
    ['foreign', 'it is of another zone', { claim: { ...claim, zone: 'zone04' } }],
    [
      'damaged',
      'its snapshot is outside its folder',
      { snapshot: { ...snapshot, key: 'zones/zone03/manifest.json' } },
    ],
    ['damaged', 'its proof is of other bytes', { snapshot: { ...snapshot, sha256: 'cd'.repeat(32) } }],
    ['unreadable', 'a newer release wrote it', { format: 2 }],
  ] as const)
    test(`is ${state} if ${when}`, () => {
      const copy = describeCopy(name, JSON.stringify({ ...record, ...changes }), versions);
      assert.deepEqual([copy.state, copy.problem === undefined], [state, state.endsWith('proven')]);
    });
});
