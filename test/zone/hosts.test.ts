/** A plain Debian host outside EC2 joins a zone with a script, runs a service with credentials, and leaves. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { deleteObject, listObjects } from '../../connections/zone-store.ts';
import { GROUP_LABEL_PREFIX } from '../../domain/zone/spec/node-labels.ts';
import { kubectl } from '../system/machines.ts';
import { awsProxy, good, run, until } from '../system/cli.ts';
import { bootExternalHost, HOST_ADDRESS as ADDRESS, tokenIn, type ExternalHost } from './external-host.ts';
import { textIn } from './history-text.ts';
import { StoryZone } from './stories.ts';
import { killAndRestart } from './web-service.ts';

const PAGE = {
  num_instances: 1,
  scheduling_group: 'outside',
  service_credentials: [{ name: 'page' }],
  public_endpoints: [{ name: 'page', port: 8080, scheme: 'http' }],
  containers: [
    {
      name: 'page',
      image: 'zonewright.dev/busybox:1',
      port: 8080,
      args: [
        'sh',
        '-c',
        'find /etc/credentials/ >/tmp/index.html; trap exit TERM; httpd -f -p 8080 -h /tmp & wait',
      ],
    },
  ],
};

suite('a host outside EC2', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('optional settings');
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-host-'));
  let host: ExternalHost;
  const script = (out: string, ...more: string[]) =>
    run(
      'node',
      'join-script',
      zone.name,
      '--address',
      ADDRESS,
      '--via',
      host.interfaceId,
      '--out',
      join(folder, out),
      '--yes',
      '--on-failure',
      'roll-back',
      ...more,
    );
  const copyToHost = (out: string) => host.copy(join(folder, out));
  const onHost = (command: string) => host.run(command);
  const servePage = async () => {
    await good('node', 'label', zone.name, 'worker-1', `${GROUP_LABEL_PREFIX}outside=true`, '--yes');
    const file = join(folder, 'services.yml');
    writeFileSync(file, JSON.stringify({ page: PAGE }));
    await good(
      'service',
      'apply',
      file,
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '1s',
      '--on-failure',
      'keep',
    );
  };

  before(async () => {
    await zone.open();
    host = await bootExternalHost(zone.domain);
  });
  after(async () => {
    await host.remove();
    rmSync(folder, { recursive: true });
  });

  test('cannot join with an expired token, and nothing is installed or left behind', async () => {
    const { stderr } = await script('late', '--expires', '1s');
    assert.match(stderr, /its join token expired unused/);
    assert.match(stderr, /everything was undone/);
    copyToHost('late');
    await assert.rejects(onHost('/root/late/join'), /its token has expired/);
    await assert.rejects(
      onHost('echo >>/root/late/recipe.tar.gz; /root/late/join'),
      /expected .*recipe.tar.gz with SHA-256/,
    );
    await onHost('test ! -e /usr/local/bin/kubelet');
  });

  test('joins with its script, whose token is not in the workflow history', async (t) => {
    const { stderr } = await script('ours', '--detach');
    assert.match(stderr, /run "\.\/join"/);
    assert.equal(statSync(join(folder, 'ours/join')).mode & 0o777, 0o700);
    copyToHost('ours');
    await killAndRestart('workers');
    assert.match(await onHost('cd /root/ours; sha256sum -c SHA256SUMS; ./join'), /this host is ready/);
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    const handle = client.workflow.getHandle(`join-${zone.name}-worker-1`);
    await handle.result();
    const token = tokenIn(join(folder, 'ours/join'));
    const history = textIn(await handle.fetchHistory());
    assert.deepEqual([history.includes(ADDRESS), history.includes(token)], [true, false]);
    assert.match(
      await onHost('systemctl show -p Environment containerd'),
      /https_proxy=http:\/\/proxy.example.com:3128/,
    );
    assert.match((await good('node', 'list', zone.name)).stdout, /^worker-1 .* ready .* host +192.168.10.5/m);
    await zone.waitUntilHealthy();
  });

  test('can run its script again, but another host cannot reuse the token', async () => {
    assert.match(await onHost('/root/ours/join'), /this host is ready/);
    const secret = '/etc/zonewright/host-secret';
    await assert.rejects(
      onHost(`mv ${secret} /root; trap 'mv /root/host-secret ${secret}' EXIT; /root/ours/join`),
      /its token has been used/,
    );
    assert.match((await script('twice')).stderr, /an unused IP address: this address belongs to worker-1/);
  });

  test('runs a service that has its credentials and is reachable through the border', async () => {
    await servePage();
    const border = await zone.machine('border-0');
    assert.match(await (await fetch(`http://${border.publicIp}/page/`)).text(), /x509\/page\/server/);
    assert.match(await kubectl(border, 'get', 'pods', '-o', 'wide'), /page.*i-ffff/);
    await good('service', 'rm', zone.name, 'page', '--yes');
  });

  test('is neither removed by an update nor reported as drift', async () => {
    assert.match(
      (await zone.update({})).stdout,
      /needs no changes: its stored zone manifest matches the zone file/,
    );
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  });

  test('is removed, and deletes its keys when it leaves', async () => {
    assert.match(
      (await good('node', 'remove', zone.name, 'worker-1', '--yes', '--on-failure', 'keep')).stdout,
      /join leave/,
    );
    await onHost('/root/ours/join leave');
    assert.equal(
      await onHost(
        'find /etc/kubernetes /etc/zonewright /var/lib/zonewright -name "*.key" -o -name "*secret"',
      ),
      '',
    );
    assert.doesNotMatch(await kubectl(await zone.machine('border-0'), 'get', 'nodes'), /i-ffff/);
  });

  test("needs a user's decision to be removed after it dies, because its state is unknown", async (t) => {
    await script('again', '--detach');
    copyToHost('again');
    assert.match(await onHost('/root/again/join'), /this host is ready/);
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    await client.workflow.getHandle(`join-${zone.name}-worker-1`).result();
    await servePage();
    // The removal asks only if a pod remains. The failover agent force-deletes the service's evicted pod once the host is
    // unreachable, but leaves a pod without a controller, which stays terminating.
    const border = await zone.machine('border-0');
    const spec = { nodeSelector: { [`${GROUP_LABEL_PREFIX}outside`]: 'true' } };
    const options = ['--image=zonewright.dev/busybox:1', `--overrides=${JSON.stringify({ spec })}`];
    await kubectl(border, 'run', 'held', ...options, '--command', '--', 'sleep', '3600');
    await kubectl(border, 'wait', '--for=condition=Ready', 'pod/held', '--timeout=60s');
    await awsProxy().removeHosts();
    const removal = `remove-${zone.name}-worker-1`;
    await good(
      'node',
      'remove',
      zone.name,
      'worker-1',
      '--yes',
      '--force',
      '--drain-deadline',
      '10s',
      '--detach',
    );
    const asks = async () =>
      /^.*not drained in time.*$/m.exec((await good('op', 'explain', removal)).stdout)?.[0];
    t.diagnostic(await until('the question', 300, asks, 3_000));
    await good('op', 'decide', removal, 'terminate');
    await client.workflow.getHandle(removal).result();
    assert.doesNotMatch(await kubectl(border, 'get', 'nodes'), /i-ffff/);
    await good('service', 'rm', zone.name, 'page', '--yes');
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    await zone.waitUntilHealthy();
  });

  test('gets no script while the store lacks the recipe, which an image update uploads again', async () => {
    const context = loadContext('sandbox');
    const { bucket } = context.store;
    await withAws(context, async (aws) => {
      for (const { key } of await listObjects(aws, bucket, 'recipes/')) await deleteObject(aws, bucket, key);
    });
    const { code, stderr } = await script('none', '--plan');
    assert.equal(code, 3, stderr);
    assert.match(stderr, /lacks the recipe of its image[^]*recipes\/\w+\.tar\.gz/);
    await zone.update({ tags: { team: 'outside' } }, '--image');
    assert.equal((await script('none', '--plan')).code, 0);
  });
});
