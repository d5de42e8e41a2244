/** What the example application uses outside its zone: PostgreSQL behind a transit gateway, and S3 through an IAM role. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { CreateTransitGatewayCommand, DescribeTransitGatewaysCommand } from '@aws-sdk/client-ec2';
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { NetnsServerProcess } from '../../../sandbox/dns/child.ts';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { AWS_SERVICE_ADDRESS } from '../../../sandbox/network/model.ts';
import { internetNamespaceName, namespacePath } from '../../../sandbox/network/names.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { createReaderRole, deleteReaderRole } from '../../activities/web-identity.ts';
import { good, sandbox } from '../../system/cli.ts';
import { kubectl, machinesOf, withEc2, type Machine } from '../../system/machines.ts';
import type { OwnZone } from '../own-zone.ts';
import { sharedSandbox } from '../shared-zone.ts';
import { iamArnParamsForSandbox, setAllowedNetworks } from '../../../sandbox/worker-roles.ts';
import { readSandboxState } from '../../../sandbox/state.ts';

/** Two addresses of the database in the sandbox's private network. The zone file leads only to the first. */
const HOST = '10.254.0.10';
const OTHER_HOST = '10.254.0.200';
const PORT = 5432;
/** PostgreSQL refuses to run as root. */
const AS_NON_ROOT = ['--map-user=65534', '--map-group=65534'];

async function networkKeys(routed: string[], allowed: string[]) {
  const transitGateway = await withEc2(async (ec2) => {
    const [existing] = (await ec2.send(new DescribeTransitGatewaysCommand({}))).TransitGateways ?? [];
    return (existing ?? (await ec2.send(new CreateTransitGatewayCommand({}))).TransitGateway)
      .TransitGatewayId;
  });
  await setAllowedNetworks(loadContext('sandbox').aws, iamArnParamsForSandbox(readSandboxState()), [
    transitGateway,
  ]);
  return {
    'network.routes': routed.map((host) => ({ cidr: `${host}/32`, transitGateway })),
    'network.egress': allowed.map((host) => ({ cidr: `${host}/32`, port: PORT })),
  };
}

/** Starts the sandbox, gives it a transit gateway and the token issuer, and returns the keys for `OwnZone.create`. */
export async function outsideZoneKeys() {
  await sharedSandbox();
  await good('aws', 'issuer', '--yes');
  return { ...(await networkKeys([HOST], [HOST])), awsRoles: true };
}

/** @param auth the method in `pg_hba.conf` */
export async function startDatabase({
  auth = 'scram-sha-256',
  namespace = namespacePath(internetNamespaceName(sandbox().addresses.index)),
} = {}) {
  const programs = dirname(realpathSync(await obtainToolByName('postgresql')));
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-database-'));
  const data = join(folder, 'data');
  const user = 'shop';
  const password = randomUUID();
  writeFileSync(join(folder, 'password'), password);
  await runHostCommand('unshare', [
    ...AS_NON_ROOT,
    join(programs, 'initdb'),
    `--pgdata=${data}`,
    `--username=${user}`,
    `--pwfile=${folder}/password`,
    '--encoding=UTF8',
    '--locale=C',
    '--no-sync',
  ]);
  writeFileSync(join(data, 'pg_hba.conf'), `host all all all ${auth}\n`);
  const server = new NetnsServerProcess({
    name: 'postgres',
    namespace,
    command: 'setpriv',
    ready: /ready to accept connections/,
    args: [
      '--pdeathsig=QUIT',
      'unshare',
      ...AS_NON_ROOT,
      join(programs, 'postgres'),
      '-D',
      data,
      `--port=${PORT}`,
      `--listen_addresses=${HOST},${OTHER_HOST}`,
      '--unix_socket_directories=',
      '--fsync=off',
    ],
  });
  await server.start();
  return {
    url: `postgresql://${user}:${password}@${HOST}:${PORT}/postgres`,
    env: { PGHOST: HOST, PGPORT: `${PORT}`, PGUSER: user, PGPASSWORD: password, PGDATABASE: 'postgres' },
    async stop() {
      await server.close('SIGQUIT');
      rmSync(folder, { recursive: true });
    },
  };
}

/** Creates a bucket with an object, and a role with which the service account can read it. The webhook sets the region. */
export async function createBucketAndRole(namespace: string, serviceAccount: string) {
  const context = loadContext('sandbox');
  const reader = await withAws(context, (aws) => createReaderRole(aws, sandbox(), namespace, serviceAccount));
  return {
    ...reader,
    env: { AWS_ENDPOINT_URL: `http://${AWS_SERVICE_ADDRESS}` },
    remove: () => withAws(context, (aws) => deleteReaderRole(aws, reader)),
  };
}

/** Starts a pod with a service account of the same name, and returns a function that runs a script in it. */
async function startPod(t: TestContext, border: Machine, name: string, roleArn = '') {
  const overrides = JSON.stringify({
    spec: { serviceAccountName: name, terminationGracePeriodSeconds: 0 },
  });
  t.after(() => kubectl(border, 'delete', 'pod,serviceaccount', name, '--ignore-not-found'));
  await kubectl(border, 'create', 'serviceaccount', name);
  await kubectl(border, 'annotate', 'serviceaccount', name, `eks.amazonaws.com/role-arn=${roleArn}`);
  await kubectl(
    border,
    'run',
    name,
    '--image=zonewright.dev/busybox:1',
    `--overrides=${overrides}`,
    '--command',
    '--',
    'sh',
    '-c',
    'exec httpd -f -p 9443 -h /etc',
  );
  await kubectl(border, 'wait', '--for=condition=Ready', `pod/${name}`, '--timeout=90s');
  return async (script: string) => (await kubectl(border, 'exec', name, '--', 'sh', '-c', script)).trim();
}

/** Registers tests for a zone with `outsideZoneKeys`, while the database runs. They do not disturb its clients. */
export function testOutsideAccess(zone: OwnZone): void {
  test('"zone update" changes egress rules and routes in place, and a pod needs both', async (t) => {
    const machines = await machinesOf(zone.name);
    const run = await startPod(t, await zone.machine('border-0'), 'outside-client');
    const probe = () =>
      run(
        `for host in ${HOST} ${OTHER_HOST}; do nc -w 2 $host ${PORT} </dev/null >/dev/null 2>&1 && echo open || echo closed; done`,
      );
    const both = [HOST, OTHER_HOST];
    for (const [routed, allowed, expected] of [
      [both, [HOST], 'closed'],
      [both, both, 'open'],
      [[HOST], both, 'closed'],
    ] as [string[], string[], string][]) {
      await zone.update(await networkKeys(routed, allowed));
      assert.equal(await probe(), `open\n${expected}`, `routes to ${routed}, egress to ${allowed}`);
    }
    assert.deepEqual(await machinesOf(zone.name), machines);
  });

  test('STS gives a role to the service account that it trusts, and not to another with the annotation', async (t) => {
    const { roleArn, env, remove } = await createBucketAndRole('default', 'outside-trusted');
    t.after(remove);
    const border = await zone.machine('border-0');
    const form =
      'Action=AssumeRoleWithWebIdentity&RoleSessionName=test&RoleArn=$AWS_ROLE_ARN&WebIdentityToken=$(cat $AWS_WEB_IDENTITY_TOKEN_FILE)';
    const assumeAs = async (name: string) =>
      (await startPod(t, border, name, roleArn))(
        `wget -q -O - --post-data "${form}" ${env.AWS_ENDPOINT_URL}/ 2>&1 || true`,
      );
    assert.match(await assumeAs('outside-trusted'), /:assumed-role\/reader-/);
    assert.match(await assumeAs('outside-other'), /403 Forbidden/);
  });
}
