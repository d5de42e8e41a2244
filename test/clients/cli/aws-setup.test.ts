/** Tests `zonewright aws setup` against ministack, an independent CloudFormation emulator. */
import assert from 'node:assert/strict';
import { spawnSync, type ChildProcess } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { CloudFormationClient, type StackEvent } from '@aws-sdk/client-cloudformation';
import { DeleteRolePolicyCommand, GetPolicyCommand, GetPolicyVersionCommand } from '@aws-sdk/client-iam';
import { DeleteAliasCommand } from '@aws-sdk/client-kms';
import { parse, stringify } from 'yaml';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import {
  executeChangeSet,
  discardChangeSet,
  createChangeSet,
  waitForStableStack,
} from '../../../clients/setup/change-set.ts';
import { zoneStoreIssues } from '../../../planning/account/zone-store.ts';
import { withAws } from '../../../connections/aws.ts';
import { permissionsBoundaryArn } from '../../../domain/aws/account-names.ts';
import { accountStackTemplate } from '../../../domain/iam/account-stack.ts';
import { replicaStackTemplate } from '../../../domain/iam/replica-stack.ts';
import { workerPolicy } from '../../../domain/iam/worker-policies.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { skipWithout } from '../../optional-tools.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { killServer, startServer } from '../../sandbox/server-process.ts';
import { runWithEnv } from './in-process.ts';
import { writeObjectText } from '../../../connections/zone-store.ts';
import { readAllowedNetworks } from '../../../planning/account/allowed-networks.ts';
import { activeZone } from '../../domain/zone-fixtures.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-setup-'));
const accountId = '000000000000';
const place = { region: REGION, accountId, bucket: 'example-prod-zones' };
const env = { ZONEWRIGHT_HOME: folder, ZONEWRIGHT_CONTEXT: 'prod' };
let emulator: ChildProcess;
let endpoint: string;
const contextOf = (bucket: string) => ({
  // The SDK mutates the credentials object, so pass a copy.
  aws: { region: REGION, endpoint, credentials: { ...ADMIN } },
  temporal: { address: '127.0.0.1:1', namespace: 'dev' },
  store: { bucket },
  environment: { name: 'prod', domain: 'prod.example.com' },
});

const writeContext = (bucket: string) =>
  writeFileSync(join(folder, 'contexts/prod.yaml'), stringify(contextOf(bucket)));

const skip = await skipWithout('ministack');

before(async () => {
  if (skip) return;
  const port = await findFreeLocalPort();
  const settings = { GATEWAY_PORT: String(port), MINISTACK_REGION: REGION, LOG_LEVEL: 'ERROR' };
  emulator = await startServer(await obtainToolByName('ministack'), [], settings, port);
  endpoint = `http://127.0.0.1:${port}`;
  mkdirSync(join(folder, 'contexts'), { recursive: true });
  writeContext(place.bucket);
});
after(async () => {
  if (!skip) await killServer(emulator);
  rmSync(folder, { recursive: true });
});

const setUp = async (...options: string[]) => {
  const { code, stdout, stderr, document } = await runWithEnv(env, 'aws', 'setup', ...options, '--json');
  if (document?.format !== 'setup/1') return { code, output: stdout + stderr, changes: [] };
  return { code, output: stderr, ...document };
};

test('the template passes cfn-lint', async () => {
  const file = join(folder, 'template.json');
  // cfn-lint is installed as a dependency of moto.
  const PYTHONPATH = join(dirname(realpathSync(await obtainToolByName('moto'))), '../packages');
  const lint = 'import sys; from cfnlint.runner import main; sys.exit(main())';
  const replica = {
    bucket: 'copies',
    region: REGION,
    kmsKey: 'alias/zonewright-replica',
    role: `arn:aws:iam::${accountId}:role/replica`,
    objectLock: { mode: 'compliance', days: 7 },
  } as const;
  for (const template of [
    accountStackTemplate({ ...place, replica, domain: 'prod.example.com', present: [] }),
    accountStackTemplate({
      ...place,
      domain: 'prod.example.com',
      present: ['Store', 'SealingKey', 'Domain'],
    }),
    replicaStackTemplate({ replica, accountId, present: [] }),
  ]) {
    writeFileSync(file, JSON.stringify(template));
    const options = { env: { ...process.env, PYTHONPATH }, encoding: 'utf8' } as const;
    const { status, output } = spawnSync('python3', ['-c', lint, '--regions', REGION, '--', file], options);
    assert.deepEqual([status, output.join('')], [0, '']);
  }
});

test(
  'setup applies its plan, changes nothing on a second run, and creates a valid zone store',
  { skip },
  async () => {
    const planned = await setUp('--plan');
    assert.equal(planned.changes.length, 23, planned.output);
    assert.ok(planned.changes.some(({ type, name }) => type === 'S3 Bucket' && name === place.bucket));
    const applied = await setUp('--yes');
    assert.equal(applied.code, 0, applied.output);
    assert.deepEqual(applied.changes, planned.changes);
    assert.deepEqual((await setUp('--yes')).changes, []);
    const context = contextOf(place.bucket);
    await withAws({ name: 'prod', ...context }, async (aws) => {
      assert.deepEqual(await zoneStoreIssues(aws, context, accountId), []);
      const { Policy } = await aws.iam.send(
        new GetPolicyCommand({ PolicyArn: permissionsBoundaryArn(place) }),
      );
      const version = { PolicyArn: permissionsBoundaryArn(place), VersionId: Policy?.DefaultVersionId };
      const { PolicyVersion } = await aws.iam.send(new GetPolicyVersionCommand(version));
      const document = JSON.parse(decodeURIComponent(PolicyVersion?.Document ?? '')) as unknown;
      assert.deepEqual(document, workerPolicy('zone', place));
    });
  },
);

test('setup takes a lost key out of the stack, and creates a new one on the next run', { skip }, async () => {
  await withAws({ name: 'prod', ...contextOf(place.bucket) }, ({ kms }) =>
    kms.send(new DeleteAliasCommand({ AliasName: 'alias/zonewright' })),
  );
  for (const change of ['remove', 'add']) {
    const { code, output, changes } = await setUp('--yes');
    assert.equal(code, 0, output);
    assert.equal(/no longer exists/.test(output), change === 'remove');
    assert.partialDeepStrictEqual(changes, [{ change, type: 'KMS Key' }]);
  }
  assert.deepEqual((await setUp('--yes')).changes, []);
});

test('setup prints aws.roles for the context only if --trust names a principal', { skip }, async () => {
  const printed = async (...options: string[]): Promise<string[]> => {
    const { stdout, stderr } = await runWithEnv(env, 'aws', 'setup', '--yes', ...options);
    const [settings] = /^aws:\n( .*\n)+/m.exec(stdout) ?? assert.fail(stdout + stderr);
    return Object.keys((parse(settings) as { aws: object }).aws);
  };
  const trusted = `arn:aws:iam::${accountId}:role/workers`;
  assert.deepEqual(await printed('--trust', trusted), ['permissionsBoundary', 'roles']);
  assert.deepEqual(await printed('--trust', ''), ['permissionsBoundary']);
});

test('setup allows the networks of existing zones once, and keeps those that were named', { skip }, () =>
  withAws({ name: 'prod', ...contextOf(place.bucket) }, async (aws) => {
    const RoleName = 'zonewright-worker-aws';
    const vpc = 'vpc-11111111';
    const table = 'rtb-22222222';
    const gateway = 'tgw-33333333';
    const allowedAfter = async (...options) => {
      const { code, output } = await setUp('--yes', ...options);
      assert.equal(code, 0, output);
      return readAllowedNetworks(aws, RoleName);
    };
    const zone = activeZone({
      network: { routes: [{ cidr: '10.30.0.0/16', peerVpc: vpc, peerRouteTables: [table] }] },
    });
    await writeObjectText(aws, place.bucket, 'zones/zone03/manifest.json', JSON.stringify(zone));
    assert.deepEqual(await allowedAfter(), []);
    // The role of 0.4.0 has no list.
    await aws.iam.send(new DeleteRolePolicyCommand({ RoleName, PolicyName: 'allowed-networks' }));
    assert.deepEqual(await allowedAfter(), [vpc, table]);
    assert.deepEqual(await allowedAfter('--allow', gateway, '--disallow', table), [vpc, gateway]);
    assert.deepEqual(await allowedAfter(), [vpc, gateway]);
    assert.equal((await setUp('--yes', '--allow', 'subnet-11111111')).code, 2);
    const { stdout } = await runWithEnv(env, 'aws', 'policy', '--allow', gateway);
    assert.match(stdout, /"\*\.prod\.example\.com"[^]*transit-gateway\/tgw-33333333/);
  }),
);

test('setup refuses an account that is already set up for another bucket', { skip }, async () => {
  writeContext('another-store');
  const { code, output } = await setUp('--yes');
  writeContext(place.bucket);
  assert.equal(code, 2);
  assert.match(output, /another-store.*example-prod-zones/);
});

test(
  'a change set that fails partway is rolled back, and the error names the resource',
  { skip },
  async () => {
    const aws = new CloudFormationClient({ region: REGION, endpoint, credentials: { ...ADMIN } });
    const Resources = {
      Store: { Type: 'AWS::S3::Bucket', Properties: { BucketName: 'half-made' } },
      Odd: {
        Type: 'AWS::IAM::Policy',
        DependsOn: 'Store',
        Properties: {
          PolicyName: 'odd',
          PolicyDocument: {
            Version: '2012-10-17',
            Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }],
          },
          Roles: ['nobody'],
        },
      },
    };
    const events: (string | undefined)[] = [];
    try {
      const proposed = await createChangeSet(aws, 'half', { template: { Resources }, parameters: {} });
      const onEvent = ({ LogicalResourceId: part }: StackEvent) => events.push(part);
      await assert.rejects(
        executeChangeSet(aws, proposed, onEvent),
        /CloudFormation rolled back all changes: "Odd": /,
      );
      assert.equal(events[0], 'Store');
      assert.equal(await waitForStableStack(aws, 'half'), undefined);
    } finally {
      aws.destroy();
    }
  },
);

test(
  'discarding a change set keeps a stack that another user has created in the meantime',
  { skip },
  async () => {
    const aws = new CloudFormationClient({ region: REGION, endpoint, credentials: { ...ADMIN } });
    const Resources = { Store: { Type: 'AWS::S3::Bucket', Properties: { BucketName: 'for-two' } } };
    const propose = () => createChangeSet(aws, 'for-two', { template: { Resources }, parameters: {} });
    try {
      const mine = await propose();
      const theirs = await propose();
      await executeChangeSet(aws, theirs, () => undefined);
      await discardChangeSet(aws, mine).catch(() => undefined);
      assert.equal((await waitForStableStack(aws, 'for-two'))?.StackStatus, 'CREATE_COMPLETE');
      await discardChangeSet(
        aws,
        await createChangeSet(aws, 'for-nobody', { template: { Resources }, parameters: {} }),
      );
      assert.equal(await waitForStableStack(aws, 'for-nobody'), undefined);
    } finally {
      aws.destroy();
    }
  },
);

test('setup prepares a second region while the first is unreachable', { skip }, async (t) => {
  const region = 'eu-west-3';
  const proxy = createServer((incoming, response) => {
    const { method, url, headers } = incoming;
    // IAM and Route 53 are global.
    if (!new RegExp(`/(${region}|iam|route53)/`).test(headers.authorization)) return response.destroy();
    const forward = (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    return incoming.pipe(request(endpoint + url, { method, headers }, forward));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close().closeAllConnections());
  const context = contextOf('second-store');
  const write = (aws) =>
    writeFileSync(
      join(folder, 'contexts/prod.yaml'),
      stringify({ ...context, aws: Object.assign(context.aws, aws) }),
    );
  write({ region, endpoint: `http://127.0.0.1:${proxy.address().port}` });
  const { stdout, stderr } = await runWithEnv(
    env,
    'aws',
    'setup',
    '--yes',
    '--trust',
    `arn:aws:iam::${accountId}:root`,
  );
  const { aws } = parse((/^aws:\n( .*\n)+/m.exec(stdout) ?? assert.fail(stdout + stderr))[0]);
  assert.equal(aws.roles.pki, `arn:aws:iam::${accountId}:role/zonewright-worker-pki-${region}`);
  write(aws);
  assert.deepEqual((await setUp('--yes')).changes, []);
  assert.ok(
    (await runWithEnv(env, 'aws', 'policy', '--host', 'aws')).stdout.includes(`"${aws.permissionsBoundary}"`),
  );
});

test('a stale status of the stack does not hide a rollback', async () => {
  const replies = {
    DescribeStacksCommand: ['CREATE_COMPLETE', 'CREATE_COMPLETE', 'UPDATE_ROLLBACK_COMPLETE'].map(
      (StackStatus) => ({ Stacks: [{ StackStatus }] }),
    ),
    DescribeChangeSetCommand: [
      { ExecutionStatus: 'EXECUTE_IN_PROGRESS' },
      { ExecutionStatus: 'EXECUTE_FAILED' },
    ],
  };
  const aws = { send: async (command) => replies[command.constructor.name]?.shift() ?? {} };
  await assert.rejects(
    executeChangeSet(aws, { id: 'change', stack: 'zonewright' }, assert.fail),
    /rolled back/,
  );
});
