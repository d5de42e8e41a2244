import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateSubnetCommand, CreateVpcCommand, RunInstancesCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { ClientError } from '../../connections/errors.ts';
import { backupKeys, type ProofRecord } from '../../domain/etcd/backup.ts';
import { servicesRecordKey } from '../../domain/services/state/record.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { backup, CREATED, SNAPSHOT_CONTENT } from '../domain/backup-fixture.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const { folder, claim, snapshot } = backup();
const proof = (verdict: ProofRecord['verdict']): ProofRecord => {
  const { key = '', versionId = '', sha256 = '', bytes = 0 } = snapshot ?? {};
  const checks = [{ check: 'nonce', outcome: 'not compared' as const, text: 'NOSPACE on member 1' }];
  const object = { key, versionId, sha256, bytes };
  return {
    format: 1,
    backup: backup().backup,
    operation: 'prove',
    verdict,
    checks,
    object,
    etcd: '3.7.3',
    startedAt: CREATED,
    endedAt: CREATED,
  };
};

test('a partly proven backup can be restored by name, and the plan warns about it and lists the reverted services', async () => {
  const cloud = await startCloud();
  try {
    const bucket = await cloud.bucket('restore-store');
    const put = (Key: string, document: unknown) =>
      cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }));
    const keys = backupKeys(folder);
    const world = activeZone({ monitoring: true });
    const manifest = { ...world.manifest, createdAt: CREATED };
    await put(manifestKey('zone03'), manifest);
    await put(keys.claim, claim);
    snapshot.versionId = (await put(snapshot.key, SNAPSHOT_CONTENT)).VersionId;
    await put(keys.record, snapshot);
    await put(keys.proof('one'), proof('partly proven'));
    const context = {
      name: 'cloud',
      temporal: { address: '127.0.0.1:1', namespace: 'dev' },
      aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
      store: { bucket },
      environment: { name: 'prod', domain: 'prod.example.com' },
    };
    const prepare = (wanted: string) =>
      planOperation({ context } as RequestDependencies, 'EtcdRestore', { zone: 'zone03', backup: wanted });
    assert.match((await prepare('1a2b3c4d')).plan, /warning +not compared: nonce: NOSPACE on member 1/);
    const { plan: without } = await prepare('1a2b3c4d');
    assert.match(without, /^services .* reverted or removed: none$/m);
    const at = (time: string) => ({ ...recordedService('web'), at: `2026-02-01T${time}:00.000Z` });
    const record = { format: 1, zone: 'zone03', zoneCreatedAt: CREATED, updatedAt: CREATED };
    await put(servicesRecordKey('zone03'), { ...record, services: { db: at('11:00'), web: at('13:00') } });
    const { plan } = await prepare('1a2b3c4d');
    assert.match(plan, /^services +changed since the backup, .* or removed: web\n +unchanged: db$/m);
    // The emulator does not know the manifest's instances, so they count as terminated.
    assert.match(plan, /^borders +border-0: not working, replaced first/m);
    assert.match(plan, /^deletes +all stored logs of the zone/m);
    assert.match(plan, /^warning +there is no safety backup/m);
    assert.match(plan, /^replaces +director-0 \(i-\w+, terminated\)/m);
    const { ec2 } = cloud.clients;
    const CidrBlock = '172.16.0.0/24';
    const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock }));
    const { Subnet } = await ec2.send(new CreateSubnetCommand({ VpcId: Vpc?.VpcId, CidrBlock }));
    const machines = { ImageId: cloud.front.sourceImageId, SubnetId: Subnet?.SubnetId };
    const { Instances = [] } = await ec2.send(
      new RunInstancesCommand({ ...machines, InstanceType: 't3.small', MinCount: 2, MaxCount: 2 }),
    );
    const live = ['border-0', 'director-0'].reduce(
      (text, machine, index) =>
        text.replaceAll(world.idOf(`machines/${machine}/instance`), Instances[index]?.InstanceId ?? ''),
      JSON.stringify(manifest),
    );
    await put(manifestKey('zone03'), JSON.parse(live));
    const swap = await prepare('1a2b3c4d');
    assert.match(swap.plan, /^cannot be undone once the zone is healthy again: director-0 is deleted/m);
    assert.doesNotMatch(swap.plan, /stored logs/);
    assert.equal(swap.input.recover, undefined);
    await put(servicesRecordKey('zone03'), 'damaged');
    assert.match((await prepare('1a2b3c4d')).plan, /^services +unknown/m);
    const refused = (message: RegExp) => (error: unknown) =>
      error instanceof ClientError && message.test(error.message);
    await assert.rejects(prepare('latest'), refused(/Cannot find a proven backup/));
    await put(keys.proof('one'), proof('not proven'));
    await assert.rejects(prepare('1a2b3c4d'), refused(/Cannot restore zone "zone03" .*: it is damaged/));
  } finally {
    await cloud.stop();
  }
});
