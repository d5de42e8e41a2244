/** After another operation has taken over a zone, the previous holder's mutating requests are refused before sending. */
import { TerminateInstancesCommand } from '@aws-sdk/client-ec2';
import { DeleteListenerCommand } from '@aws-sdk/client-elastic-load-balancing-v2';
import { DeleteRoleCommand } from '@aws-sdk/client-iam';
import { EncryptCommand } from '@aws-sdk/client-kms';
import { DeleteHostedZoneCommand } from '@aws-sdk/client-route-53';
import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { AssumeRoleCommand } from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { connectEtcd } from '../../activities/cloud/etcd/client.ts';
import { createFencingTokenReader, createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { assertMayMutate, withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { zoneLockDocumentKey, type Fence } from '../../domain/lock/fence.ts';
import { initialLockState, type LockState } from '../../domain/lock/leases.ts';
import { writeCertificates } from './control-plane.ts';
import { changeWithin, everyActivity, type Activity } from './every-activity.ts';
import { SETTINGS } from './run-handler.ts';

const lease: Fence = { zone: 'zone03', epoch: 1, number: 3, operation: 'roll.1' };
const taken: LockState = { ...initialLockState(lease.zone), number: 4, operation: 'join.1' };
const settings = { ...SETTINGS, bucket: 'store', requestTimeoutMs: 20_000 };

suite('a lease that another operation has taken over', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-taken-over-'));
  /** The requests that the fake AWS received. It answers every one with the zone's lock record. */
  const sent: string[] = [];
  const cloud = createServer((request, response) => {
    sent.push(`${request.method} ${new URL(request.url ?? '', 'http://cloud').pathname}`);
    response.end(JSON.stringify(taken));
  });
  let clients: WorkerAwsClients;
  let files: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };

  before(async () => {
    await once(cloud.listen(0, '127.0.0.1'), 'listening');
    const { ca, clientCert, clientKey } = await writeCertificates(folder);
    files = { caFile: ca, certFile: clientCert, keyFile: clientKey };
    clients = createAwsClients({
      region: 'eu-west-1',
      endpoint: `http://127.0.0.1:${(cloud.address() as AddressInfo).port}`,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      requestTimeoutMs: settings.requestTimeoutMs,
    });
  });
  after(() => {
    for (const client of Object.values(clients)) client.destroy();
    cloud.close();
    rmSync(folder, { recursive: true, force: true });
  });

  const permits = () => createZoneLockCheckCache(createFencingTokenReader(clients.s3, settings.bucket));
  const isFenced = { name: 'Fenced', message: /"roll\.1" has lost its lock/ };

  test('every activity either checks its lease or is read-only', async () => {
    const { queries, mutations } = everyActivity(clients, settings);
    const outcomeOf = (entry: [string, Activity]) =>
      changeWithin(entry, lease, () => assertMayMutate('TerminateInstances'));
    for (const entry of Object.entries(mutations))
      assert.match(await outcomeOf(entry), /^Fenced: .*"roll\.1" has lost its lock/, entry[0]);
    for (const entry of Object.entries(queries))
      assert.match(await outcomeOf(entry), /is read-only$/, entry[0]);
  });

  test('every AWS client checks the lease before a mutating request', async () => {
    const changes: { readonly [Name in keyof WorkerAwsClients]: () => Promise<unknown> } = {
      ec2: () => clients.ec2.send(new TerminateInstancesCommand({ InstanceIds: ['i-0'] })),
      elb: () => clients.elb.send(new DeleteListenerCommand({ ListenerArn: 'arn' })),
      iam: () => clients.iam.send(new DeleteRoleCommand({ RoleName: 'role' })),
      kms: () => clients.kms.send(new EncryptCommand({ KeyId: 'key', Plaintext: Buffer.from('text') })),
      route53: () => clients.route53.send(new DeleteHostedZoneCommand({ Id: 'Z0' })),
      s3: () => clients.s3.send(new DeleteObjectCommand({ Bucket: settings.bucket, Key: 'key' })),
      sts: () =>
        clients.sts.send(new AssumeRoleCommand({ RoleArn: 'a'.repeat(20), RoleSessionName: 'name' })),
    };
    sent.length = 0;
    for (const [name, change] of Object.entries(changes))
      await assert.rejects(withMutationGuard(permits()(lease), change), isFenced, name);
    assert.deepEqual(new Set(sent), new Set([`GET /${settings.bucket}/${zoneLockDocumentKey(lease.zone)}`]));
  });

  test('the Kubernetes and etcd clients check the lease before a mutating request', async () => {
    const { signal } = new AbortController();
    const { core } = connectKubernetes({ server: 'https://127.0.0.1:1', ...files }, signal);
    const remove = () => core.deleteNode({ name: 'node' });
    await assert.rejects(withMutationGuard(permits()(lease), remove), isFenced);
    const etcd = connectEtcd({ endpoints: [], ...files }, ['https://127.0.0.1:1']);
    const put = async () => etcd.put('key').value('value');
    await assert.rejects(withMutationGuard(permits()(lease), put), /"roll\.1" has lost its lock/);
    etcd.close();
  });
});
