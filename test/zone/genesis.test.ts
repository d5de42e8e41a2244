/** A plain Debian host outside EC2 becomes the first director of a zone, and is later replaced by an EC2 director. */
import { CreateRouteCommand, DescribeRouteTablesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { awsProxy, good, json, keysBelow, run, until } from '../system/cli.ts';
import { kubectl, machinesOf, withEc2 } from '../system/machines.ts';
import { bootExternalHost, HOST_ADDRESS, tokenIn, type ExternalHost } from './external-host.ts';
import { textIn } from './history-text.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';
import { killAndRestart } from './web-service.ts';

const HOSTS = { cidr: '192.168.10.0/24' };
const KEEP = ['--yes', '--on-failure', 'keep'];

const zone = new OwnZone(8);
const folder = mkdtempSync(join(tmpdir(), 'zonewright-genesis-'));
before(sharedSandbox);
after(() => rmSync(folder, { recursive: true }));

const script = (out: string, ...more: string[]) =>
  run(
    'zone',
    'genesis-script',
    zone.file({ hosts: HOSTS }),
    '--address',
    HOST_ADDRESS,
    '--out',
    join(folder, out),
    ...more,
  );

/** Waits for an operation to succeed, and returns all text in its history. */
async function historyOf(id: string): Promise<string> {
  const client = await connectTemporal(loadContext('sandbox'));
  try {
    await client.workflow.getHandle(id).result();
    return textIn(await client.workflow.getHandle(id).fetchHistory());
  } finally {
    await client.connection.close();
  }
}

/** Does what the plan asks of the user: connects the new VPC to the host, and routes the host's network there. */
async function connectHost(): Promise<ExternalHost> {
  const waits = async () => (await keysBelow(`zones/${zone.name}/hosts/`)).length > 0;
  await until('the creation to wait for the host', 300, waits, 2_000);
  const host = await bootExternalHost(zone.domain);
  await withEc2(async (ec2) => {
    const Filters = [{ Name: 'tag:zonewright:zone', Values: [zone.name] }];
    const { RouteTables = [] } = await ec2.send(new DescribeRouteTablesCommand({ Filters }));
    const route = { DestinationCidrBlock: HOSTS.cidr, NetworkInterfaceId: host.interfaceId };
    for (const { RouteTableId } of RouteTables)
      await ec2.send(new CreateRouteCommand({ RouteTableId, ...route }));
  });
  return host;
}

async function begin(out: string): Promise<ExternalHost> {
  const { stderr } = await script(out, '--detach', ...KEEP);
  assert.match(stderr, /run "\.\/genesis" in it as root/);
  const host = await connectHost();
  host.copy(join(folder, out));
  return host;
}

async function assertServes(): Promise<void> {
  const { publicIp } = await zone.machine('border-0');
  assert.equal((await fetch(`http://${publicIp}/web`)).status, 200);
}

async function assertNothingLeft(): Promise<void> {
  assert.deepEqual(
    (await awsProxy().inventory()).filter(
      ({ tags }) => tags['zonewright:zone'] === zone.name && tags['zonewright:step']?.startsWith('network/'),
    ),
    [],
  );
  assert.equal((await machinesOf(zone.name)).size, 0);
  assert.deepEqual(await keysBelow(`zones/${zone.name}/hosts/`), []);
}

suite('a zone that starts on a genesis host', { timeout: 1_200_000 }, () => {
  let host: ExternalHost;
  before(async () => {
    host = await begin('first');
  });

  test('gets a script with a token and no key', () => {
    const path = join(folder, 'first/genesis');
    assert.deepEqual(readdirSync(join(folder, 'first')).toSorted(), [
      'SHA256SUMS',
      'genesis',
      'recipe.tar.gz',
    ]);
    assert.equal(statSync(path).mode & 0o777, 0o700);
    assert.doesNotMatch(readFileSync(path, 'utf8'), /PRIVATE KEY/);
  });

  test('refuses a host that has etcd data of its own', async () => {
    await host.run('mkdir -p /var/lib/etcd/default');
    await assert.rejects(host.run('/root/first/genesis'), /expected no etcd data in \/var\/lib\/etcd/);
    await host.run('rm -r /var/lib/etcd; test ! -e /usr/local/bin/etcd');
  });

  test('becomes healthy once the script has run, with no token in the history', async () => {
    assert.deepEqual([...(await machinesOf(zone.name)).keys()], ['border-0']);
    await killAndRestart('workers');
    assert.match(await host.run('cd /root/first; sha256sum -c SHA256SUMS; ./genesis'), /this host is ready/);
    const history = await historyOf(`create-${zone.name}`);
    assert.deepEqual(
      [history.includes(HOST_ADDRESS), history.includes(tokenIn(join(folder, 'first/genesis')))],
      [true, false],
    );
    await zone.waitUntilHealthy();
    assert.deepEqual([...(await machinesOf(zone.name)).keys()].toSorted(), ['border-0', 'worker-0']);
    assert.match((await good('node', 'list', zone.name)).stdout, /^director-3 .* host +192.168.10.5/m);
  });

  test('runs a service, and its API server reaches the kubelet', async () => {
    await zone.serve(2);
    await assertServes();
    const border = await zone.machine('border-0');
    const [pod = ''] = (await kubectl(border, 'get', 'pods', '-o', 'name')).split('\n');
    assert.match(await kubectl(border, 'exec', pod, '--', 'echo', 'reached'), /reached/);
  });

  test('proves a backup, but refuses to restore it beside the host', async () => {
    const { result } = await json<{ result: { verdict: string } }>('etcd', 'backup', zone.name);
    assert.equal(result.verdict, 'proven');
    assert.match(
      (await run('etcd', 'restore', zone.name, 'latest', '--plan')).stderr,
      /cannot stop director-3/,
    );
  });

  test('lets the script run again, but refuses a second use of the token', async () => {
    assert.match(await host.run('/root/first/genesis'), /this host is ready/);
    const secret = '/etc/zonewright/host-secret';
    await assert.rejects(
      host.run(`mv ${secret} /root; trap 'mv /root/host-secret ${secret}' EXIT; /root/first/genesis`),
      /its token has been used/,
    );
  });

  test('keeps its etcd data if the script is told to leave too early', async () => {
    await assert.rejects(host.run('/root/first/genesis leave'), /it is still a director/);
    await host.run('systemctl is-active etcd etcd-discovery');
  });

  test('needs no update, has no drift, and can be adopted', async () => {
    assert.match((await zone.update({})).stdout, /needs no changes/);
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    await good('zone', 'adopt', zone.name, ...KEEP);
  });

  test('is destroyed once the user has disconnected the VPC, after which the host can leave', async () => {
    const { stderr } = await good('zone', 'destroy', zone.name, '--detach', ...KEEP);
    assert.match(stderr, /leaves programs, keys and data on director-3/);
    const isBlocked = async () =>
      (await good('op', 'explain', `destroy-${zone.name}`)).stdout.includes(host.interfaceId);
    await until('the destruction to wait for the connection', 180, isBlocked, 3_000);
    await host.run('/root/first/genesis leave; test ! -e /var/lib/etcd');
    await host.remove();
    await historyOf(`destroy-${zone.name}`);
    await assertNothingLeft();
  });
});

suite('the genesis host', { timeout: 1_200_000 }, () => {
  let host: ExternalHost;
  before(async () => {
    host = await begin('second');
    await host.run('/root/second/genesis');
    await historyOf(`create-${zone.name}`);
    await zone.serve(2);
  });
  after(async () => {
    await host.remove();
    await good('zone', 'destroy', zone.name, ...KEEP);
  });

  test('is replaced by an EC2 director, which keeps the services', async () => {
    const { stdout } = await good('node', 'replace', zone.name, 'director-3', ...KEEP);
    assert.match(stdout, /run "\.\/genesis leave"/);
    // Kubelets that connected while the host's API server was starting would otherwise never leave it.
    assert.match(await host.run('journalctl -u kube-apiserver | grep status=9/KILL'), /code=killed/);
    await zone.waitUntilHealthy();
    await assertServes();
    assert.match(await kubectl(await zone.machine('border-0'), 'get', 'pods'), /web.* Running/);
  });

  test('loses its access to etcd with the next update', async () => {
    assert.match((await zone.update({}, '--plan')).stdout, /− in tcp 2380 from 192.168.10.5\/32/);
    await zone.update({});
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  });

  test('deletes its keys and its copy of etcd when it leaves', async () => {
    await host.run('/root/second/genesis leave');
    assert.equal(
      await host.run(
        'find /etc /var/lib -xdev -name "*.key" -path "*pki*" -o -name host-secret -o -path "/var/lib/etcd*"',
      ),
      '',
    );
    await assert.rejects(host.run('systemctl is-active etcd etcd-discovery kube-apiserver'));
  });

  test('can join again as a worker node', async () => {
    const out = join(folder, 'worker');
    await good(
      'node',
      'join-script',
      zone.name,
      '--address',
      HOST_ADDRESS,
      '--via',
      host.interfaceId,
      '--out',
      out,
      '--detach',
      ...KEEP,
    );
    host.copy(out);
    assert.match(await host.run('/root/worker/join'), /this host is ready/);
    await historyOf(`join-${zone.name}-worker-1`);
    await zone.waitUntilHealthy();
  });
});

test(
  'a missed deadline undoes the zone, and says what is left on the host',
  { timeout: 600_000 },
  async () => {
    const { code, stderr } = await script('late', '--expires', '1s', '--yes', '--on-failure', 'roll-back');
    assert.equal(code, 1, stderr);
    assert.match(stderr, /its join token expired unused/);
    assert.match(stderr, /everything was undone; if the host at 192.168.10.5 has run its script/);
    await assertNothingLeft();
  },
);
