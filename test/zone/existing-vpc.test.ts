/** The life of a zone with a scaling pool and no public domain, in a team's VPC. The account forbids new VPCs and hosted zones. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import * as EC2 from '@aws-sdk/client-ec2';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { iamArnParamsForSandbox, setAllowedNetworks } from '../../sandbox/worker-roles.ts';
import { createTeamVpc, describeVpc, type TeamVpc } from '../activities/team-vpc.ts';
import { assertRequests } from '../request-loss.ts';
import { awsProxy, good, inventory, json, OUTLIVES_ZONE, root, sandbox, until } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';
import { eventually } from '../waiting.ts';

const NO_QUESTIONS = ['--yes', '--on-failure', 'roll-back'];
const DATABASE = '10.20.1.50';
/** Answers each connection with the client's address. */
const DATABASE_SERVER = `import socket
server = socket.create_server(("", 5432))
while True:
    client, (address, _) = server.accept()
    client.sendall(address.encode())
    client.close()`;

/** Boots a machine whose security group admits the zone's two ranges, and returns a function that removes it. */
async function startDatabase(
  ec2: EC2.EC2Client,
  { vpc, privateSubnet }: TeamVpc,
): Promise<() => Promise<unknown>> {
  const { GroupId } = await ec2.send(
    new EC2.CreateSecurityGroupCommand({ VpcId: vpc.id, GroupName: 'database', Description: 'database' }),
  );
  const IpPermissions = [
    { IpProtocol: 'tcp', FromPort: 5432, ToPort: 5432, IpRanges: [{ CidrIp: '10.20.8.0/22' }] },
  ];
  await ec2.send(new EC2.AuthorizeSecurityGroupIngressCommand({ GroupId, IpPermissions }));
  const Filters = [{ Name: 'name', Values: [sandbox().sourceImageName] }];
  const { Images } = await ec2.send(new EC2.DescribeImagesCommand({ Filters }));
  const runcmd = [['systemd-run', '--no-block', 'python3', '-c', DATABASE_SERVER]];
  const { Instances } = await ec2.send(
    new EC2.RunInstancesCommand({
      ImageId: Images[0].ImageId,
      InstanceType: 't3.small',
      MinCount: 1,
      MaxCount: 1,
      NetworkInterfaces: [
        {
          DeviceIndex: 0,
          SubnetId: privateSubnet,
          PrivateIpAddress: DATABASE,
          Groups: [GroupId],
          DeleteOnTermination: true,
        },
      ],
      UserData: btoa(`#cloud-config\n${JSON.stringify({ runcmd })}\n`),
    }),
  );
  const instance = { InstanceIds: [Instances[0].InstanceId] };
  const waiter = { client: ec2, maxWaitTime: 120, minDelay: 1, maxDelay: 2 };
  await EC2.waitUntilInstanceRunning(waiter, instance);
  return async () => {
    await ec2.send(new EC2.TerminateInstancesCommand(instance));
    await EC2.waitUntilInstanceTerminated(waiter, instance);
    await ec2.send(new EC2.DeleteSecurityGroupCommand({ GroupId }));
  };
}

const urlOf = async (zone: string): Promise<string> =>
  `http://${(await machinesOf(zone)).get('border-0').publicIp}/`;
const answerOf = async (zone: string): Promise<string> => (await fetch(await urlOf(zone))).text();

/** Connects from a pod to the database, and returns the address that the database saw. */
async function addressAtDatabase(zone: string): Promise<string> {
  const border = (await machinesOf(zone)).get('border-0');
  const [pod] = (
    await kubectl(border, 'get', 'pods', '-l', 'zonewright.dev/service=web', '-o', 'name')
  ).split('\n');
  const script = `net.connect(5432, '${DATABASE}').setTimeout(10000, () => process.exit(1)).pipe(process.stdout)`;
  return (
    await kubectl(border, 'exec', pod, '-c', 'web', '--', '/usr/local/bin/node', '--eval', script)
  ).trim();
}

const assertPoolIsWatched = (zone: string) =>
  eventually(
    async () =>
      assert.deepEqual((await json('zone', 'show', zone)).autoscaling?.pools, [
        { pool: 0, nodes: 1, min: 1, max: 2 },
      ]),
    60,
    5_000,
  );

suite('a zone in an existing VPC, without a public domain', { timeout: 2_400_000 }, () => {
  const zone = new OwnZone(6);
  let ec2: EC2.EC2Client;
  let team: TeamVpc;
  let stopDatabase: () => Promise<unknown>;
  let found: object[];
  let earlier: string[];
  let current = zone.name;
  const allow = (...ids: string[]) =>
    setAllowedNetworks(loadContext('sandbox').aws, iamArnParamsForSandbox(sandbox()), ids);
  const services = (version: string): string =>
    zone.write(
      'services.yml',
      readFileSync(join(root, 'examples/services.yml'), 'utf8')
        .replace('instances: 5', 'instances: 2\n  one_per_node: false\n  router: { default: true }')
        .replace('available: 4', 'available: 1')
        .replace('web v1', `web ${version}`),
    );

  before(async () => {
    await sharedSandbox();
    ec2 = new EC2.EC2Client(loadContext('sandbox').aws);
    team = await createTeamVpc(ec2);
    stopDatabase = await startDatabase(ec2, team);
    await allow(`in:${team.vpc.id}`);
    const effect = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
    await awsProxy().fault([
      { match: { service: 'ec2', action: 'CreateVpc' }, effect },
      { match: { service: 'route53', action: 'CreateHostedZone' }, effect },
    ]);
    [found, earlier] = [await describeVpc(ec2, team.vpc.id), await inventory()];
    // No other test has baked this recipe.
    zone.write('motd', team.vpc.id);
    zone.write('recipe.yaml', 'extends: builtin:zone\nfiles:\n  - { to: /etc/motd, path: motd }\n');
    const file = zone.file({
      'image.recipe': '.',
      dns: { public: false },
      workers: [{ instanceType: 't3.medium', min: 1, max: 2 }],
      network: {
        cidr: '10.20.8.0/23',
        vpc: { ...team.vpc, spareCidr: '10.20.10.0/23' },
        egress: [{ cidr: '10.20.1.0/24', port: 5432 }],
      },
    });
    assert.match((await good('zone', 'plan', file)).stdout, /to be baked first/);
    await good('zone', 'create', file, ...NO_QUESTIONS);
    await good('service', 'apply', services('v1'), '--zone', zone.name, '--soak', '1s', ...NO_QUESTIONS);
  });
  after(async () => {
    await awsProxy().clearFaults();
    await stopDatabase?.();
    await team?.remove();
    await allow();
    ec2.destroy();
    rmSync(dirname(zone.file({})), { recursive: true });
  });

  test("the service answers at the border's address, and the zone is healthy and has no drift", async () => {
    assert.match(await answerOf(zone.name), /^web v1/);
    assert.match((await good('zone', 'show', zone.name)).stdout, new RegExp(`egress +${team.vpc.outbound}`));
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    await zone.waitUntilHealthy();
  });

  test("a pod reaches the database from its node's address", async () => {
    const worker = await zone.machine('worker-0');
    assert.equal(await addressAtDatabase(zone.name), worker.privateIp);
    assert.equal(worker.publicIp, undefined);
  });

  test('a roll fails no request', async (t) => {
    const load = startHttpLoadGenerator({
      url: await urlOf(zone.name),
      rate: 20,
      keepAlive: false,
      timeoutMs: 10_000,
    });
    t.after(() => load.stop());
    await good(
      'service',
      'roll',
      zone.name,
      'web',
      '--file',
      services('v2'),
      '--soak',
      '2s',
      ...NO_QUESTIONS,
    );
    assertRequests(await load.stop(), { minSent: 100 });
    assert.match(await answerOf(zone.name), /^web v2/);
  });

  test('a drill recovers a backup in the spare range, and the zone fails no request', async (t) => {
    await good('etcd', 'backup', zone.name);
    assert.match((await good('etcd', 'drill', zone.name, '--plan')).stdout, /10.20.10.0\/23 of the existing/);
    const load = startHttpLoadGenerator({
      url: await urlOf(zone.name),
      rate: 5,
      keepAlive: true,
      timeoutMs: 10_000,
    });
    t.after(() => load.stop());
    assert.deepEqual((await json('etcd', 'drill', zone.name, '--yes')).result.answered, ['web']);
    assertRequests(await load.stop(), { minSent: 100 });
  });

  test('an upgrade moves the service to a second zone in the spare range', async (t) => {
    const id = `upgrade-${zone.name}`;
    const InstanceIds = [(await zone.machine('border-0')).id];
    const { Reservations } = await ec2.send(new EC2.DescribeInstancesCommand({ InstanceIds }));
    await good(
      'zone',
      'upgrade',
      zone.name,
      '--image',
      Reservations[0].Instances[0].ImageId,
      '--soak',
      '1s',
      ...NO_QUESTIONS,
      '--detach',
    );
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    const hasEndedOrAsks = async () =>
      (await client.workflow.getHandle(id).describe()).closeTime !== undefined ||
      (await json('op', 'explain', id)).explanation.question !== undefined;
    await until('the question about the old zone', 600, hasEndedOrAsks, 10_000);
    assert.match(await answerOf(zone.name), /^web v2/);
    const { question } = (await json('op', 'explain', id)).explanation;
    [{ to: current }] = await Promise.all([client.workflow.result(id), good('op', 'approve', id)]);
    assert.ok(
      JSON.stringify(question).includes(`Point your clients at ${new URL(await urlOf(current)).host}`),
    );
    assert.equal((await machinesOf(zone.name)).size, 0);
    assert.match(await answerOf(current), /^web v2/);
    assert.match(await addressAtDatabase(current), /^10\.20\.10\./);
    await assertPoolIsWatched(current);
  });

  test('a destroyed zone is recovered in the VPC', async () => {
    await good('zone', 'destroy', current, ...NO_QUESTIONS);
    current = 'zone07';
    await good('zone', 'create', zone.file({ zone: 7 }), '--from-backup', zone.name, ...NO_QUESTIONS);
    assert.match(await answerOf(current), /^web v2/);
    assert.match(await addressAtDatabase(current), /^10\.20\.8\./);
    await assertPoolIsWatched(current);
  });

  test('destroying the last zone leaves the VPC as it was found', async () => {
    await good('zone', 'destroy', current, ...NO_QUESTIONS);
    assert.deepEqual(await describeVpc(ec2, team.vpc.id), found);
    assert.deepEqual(
      (await inventory()).filter((item) => !earlier.includes(item) && !OUTLIVES_ZONE.test(item)),
      [],
    );
  });
});
