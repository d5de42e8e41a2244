/** Checks what a sandbox zone's machines and pods can access with their credentials. */
import assert from 'node:assert/strict';
import { ListObjectsV2Command } from '@aws-sdk/client-s3';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { AWS_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { sandbox } from './cli.ts';
import { callAwsFrom, inside, kubectl, type Machine } from './machines.ts';

const METADATA = 'http://169.254.169.254';
const PROBE = '/latest/api/token';

/** @param zone the zone's machines by name; a pod named `web` must be running in the zone */
export async function checkLeastPrivilege(zone: ReadonlyMap<string, Machine>): Promise<void> {
  for (const [slot, machine] of zone) {
    const others = [...zone.values()].filter((other) => other !== machine);
    await checkCredentials(slot, machine, others);
    await checkMetadata(machine);
    await checkFiles(machine);
  }
  const border = zone.get('border-0');
  const director = zone.get('director-0');
  assert.ok(border && director);
  await checkPod(border, director);
}

/** A machine may access only its own prefix of the zone store. A border may also read the fence and write backups. */
async function checkCredentials(slot: string, machine: Machine, machines: readonly Machine[]): Promise<void> {
  const { bucket } = sandbox();
  const others = await Promise.all(machines.map((other) => prefixOf(other)));
  const key = (name: string, service: string, key: string) => ({ name, service, bucket, key });
  const { identity, ...results } = await callAwsFrom(machine, [
    key('write own', 's3:put', '<own>/probe'),
    key('read own', 's3:get', '<own>/probe'),
    key('write a sibling prefix', 's3:put', '<own>-not/probe'),
    ...others.map((other, n) => key(`read other ${n}`, 's3:get', `${other}certificates.json`)),
    key('read the manifest', 's3:get', 'zones/zone03/manifest.json'),
    key('read a CA key', 's3:get', 'zones/zone03/pki/kubernetes/key.sealed'),
    key('read the fence', 's3:get', 'zones/zone03/fence.json'),
    key('write the fence', 's3:put', 'zones/zone03/fence.json'),
    key('read the leases', 's3:get', 'zones/zone03/leases.json'),
    key('list everything', 's3:list', ''),
    key('write the manifest', 's3:put', 'zones/zone03/manifest.json'),
    key('write a backup', 's3:put', 'zones/zone03/backups/probe/1/snapshot.db'),
    key('claim a backup', 's3:put', 'zones/zone03/backups/probe/backup.json'),
    key('write the retention rules', 's3:put', 'zones/zone03/backups/retention.json'),
    key('read a backup', 's3:get', 'zones/zone03/backups/probe/1/snapshot.db'),
    key('delete a backup', 's3:delete', 'zones/zone03/backups/probe/1/snapshot.db'),
    key('list backups', 's3:list', 'zones/zone03/backups/'),
    key('write a backup of another zone', 's3:put', 'zones/zone04/backups/probe/1/snapshot.db'),
    { name: 'describe instances', service: 'ec2' },
    { name: 'get a role', service: 'iam' },
  ]);
  assert.match(identity ?? '', new RegExp(`:${machine.id}$`), slot);
  assert.deepEqual(
    results,
    {
      'write own': 'ok',
      'read own': 'ok',
      'write a sibling prefix': 'AccessDenied',
      ...Object.fromEntries(others.map((_, n) => [`read other ${n}`, 'AccessDenied'])),
      'read the manifest': 'AccessDenied',
      'read a CA key': 'AccessDenied',
      // The zone's Temporal worker, on the border, checks the fence before each mutation.
      'read the fence': slot.startsWith('border') ? 'ok' : 'AccessDenied',
      'write the fence': 'AccessDenied',
      'read the leases': 'AccessDenied',
      'list everything': 'AccessDenied',
      'write the manifest': 'AccessDenied',
      // The zone's Temporal worker takes and proves backups. No machine of the zone can delete one.
      'write a backup': slot === 'border-0' ? 'ok' : 'AccessDenied',
      'claim a backup': 'AccessDenied',
      'write the retention rules': 'AccessDenied',
      'read a backup': slot === 'border-0' ? 'ok' : 'AccessDenied',
      'delete a backup': 'AccessDenied',
      'list backups': 'AccessDenied',
      'write a backup of another zone': 'AccessDenied',
      'describe instances': 'UnauthorizedOperation',
      'get a role': 'AccessDenied',
    },
    slot,
  );
}

/** Finds a machine's prefix in the zone store, using the administrator's credentials. */
async function prefixOf({ id }: Machine): Promise<string> {
  const { bucket } = sandbox();
  const { CommonPrefixes = [] } = await withAws(loadContext('sandbox'), ({ s3 }) =>
    s3.send(new ListObjectsV2Command({ Bucket: bucket, Prefix: 'machines/', Delimiter: '/' })),
  );
  const found = CommonPrefixes.find(({ Prefix = '' }) => Prefix.endsWith(`:${id}/`))?.Prefix;
  assert.ok(found, `objects of ${id}`);
  return found;
}

/** IMDSv1 is refused, IMDSv2 identifies the machine, and the user data contains no secrets. */
async function checkMetadata(machine: Machine): Promise<void> {
  const curl = (...args: string[]) => inside(machine, 'curl', '-s', '--max-time', '5', ...args);
  const id = `${METADATA}/latest/meta-data/instance-id`;
  assert.equal(await curl('-o', '/dev/null', '-w', '%{http_code}', id), '401');
  const lifetime = 'X-aws-ec2-metadata-token-ttl-seconds: 60';
  const token = await curl('-X', 'PUT', '-H', lifetime, `${METADATA}${PROBE}`);
  assert.equal(await curl('-H', `X-aws-ec2-metadata-token: ${token}`, id), machine.id);
  const userData = await curl('-H', `X-aws-ec2-metadata-token: ${token}`, `${METADATA}/latest/user-data`);
  assert.match(userData, /^#cloud-config/);
  assert.doesNotMatch(userData, /PRIVATE KEY|AKIA|ASIA|[Ss]ecretAccessKey/);
}

/** Private keys are readable only by their owners. */
async function checkFiles(machine: Machine): Promise<void> {
  const found = await inside(
    machine,
    'find',
    '/etc',
    '/var/lib',
    '-xdev',
    '-name',
    '*.key',
    '-printf',
    '%m %p\\n',
  );
  const open = found.split('\n').filter((line) => line !== '' && !line.startsWith('600 '));
  assert.deepEqual(open, []);
}

/** The hop limit keeps pods from reaching the metadata service. They do reach the API server and AWS. */
async function checkPod(border: Machine, director: Machine): Promise<void> {
  const request = `printf 'PUT ${PROBE} HTTP/1.0\\r\\nX-aws-ec2-metadata-token-ttl-seconds: 60\\r\\n\\r\\n'`;
  const script = [
    `${request} | nc -w 3 169.254.169.254 80 && echo metadata answers`,
    `nc -w 3 ${director.privateIp} 6443 </dev/null && echo API reached`,
    `nc -w 3 ${AWS_SERVICE_ADDRESS} 80 </dev/null && echo world reached`,
    'true',
  ].join('; ');
  const output = await kubectl(border, 'exec', 'web', '--', 'sh', '-c', script);
  assert.equal(output.trim(), 'API reached\nworld reached');
}
