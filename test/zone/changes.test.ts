/** Changes the ports, borders and director of a running zone, and checks that outside changes are reported as drift. */
import { AuthorizeSecurityGroupIngressCommand, RevokeSecurityGroupIngressCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, suite, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { discoveryAccess, ETCDCTL } from '../faults/harness/discovery-keys.ts';
import { inside, powerCut } from '../system/machines.ts';
import { good, json, sandbox, until } from '../system/cli.ts';
import { assertRequests } from '../request-loss.ts';
import { StoryZone } from './stories.ts';

suite('a zone that is changed', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('optional settings');
  before(async () => {
    await zone.open();
    await zone.serve(2);
  });
  after(() => zone.destroy());

  const drift = async () => (await good('zone', 'drift', zone.name)).stdout;
  const NO_DRIFT = /matches its zone manifest: \d\d resources compared/;
  const fromOutside = (name: string) => {
    const resolver = new Resolver();
    resolver.setServers([sandbox().addresses.resolver]);
    return resolver.resolve4(name);
  };
  /** Resolves a name with the VPC's resolver, bypassing the border's name server. */
  const fromVpc = async (name: string) => {
    const script = `dns.setServers(['169.254.169.253']); dns.resolve4('${name}', (e, a) => console.log(e?.code ?? a.sort().join()))`;
    return (await inside(await zone.machine('worker-0'), '/usr/local/bin/node', '-e', script)).trim();
  };

  test('is healthy in every layer, and matches its manifest', async () => {
    await zone.waitUntilHealthy();
    assert.match(await drift(), NO_DRIFT);
  });

  test('runs the core services that it lists, and publishes the host group of a service', async () => {
    type Core = { services: { unit: string; spec: { scheduling_group: string } }[] };
    for (const { unit, spec } of (await json<Core>('service', 'core', zone.name)).services) {
      const machine = await zone.machine(`${spec.scheduling_group.replace('all', 'worker')}-0`);
      assert.equal(await inside(machine, 'systemctl', 'is-active', unit), 'active\n', unit);
    }
    const border = await zone.machine('border-0');
    const group = await inside(
      border,
      ...ETCDCTL,
      ...((await discoveryAccess(border)) ?? []),
      'get',
      '/groups/web',
    );
    assert.ok(group.includes(btoa('["worker-0.zone.local"]')), group);
  });

  test("has its machines' names in a private hosted zone that only its VPC can resolve", async () => {
    const { id, privateIp } = await zone.machine('director-0');
    for (const name of [id, `${id}.director`, `${id}.director-0`, 'director-0', 'director'])
      assert.equal(await fromVpc(`${name}.zone.local`), privateIp, name);
    await assert.rejects(fromOutside('director.zone.local'), { code: 'ENOTFOUND' });
  });

  test('opens and closes a port, and keeps a foreign rule, which it reports as drift', async () => {
    const { publicIp: host } = await zone.machine('border-0');
    /** Nothing listens on the port, so a refused connection means that the security group let it through. */
    const isOpen = async () => {
      const socket = connect({ host, port: 6379 });
      const refused = once(socket, 'error', { signal: AbortSignal.timeout(3_000) });
      return refused
        .then(
          () => true,
          () => false,
        )
        .finally(() => socket.destroy());
    };
    const { made } = await json<ZoneManifest>('zone', 'show', zone.name);
    const GroupId = made.find(({ step }) => step === 'network/security-group-border')?.ref?.id;
    const rule = {
      GroupId,
      IpPermissions: [{ IpProtocol: 'tcp', FromPort: 23, ToPort: 23, IpRanges: [{ CidrIp: '0.0.0.0/0' }] }],
    };
    const context = loadContext('sandbox');
    await withAws(context, ({ ec2 }) => ec2.send(new AuthorizeSecurityGroupIngressCommand(rule)));
    assert.equal(await isOpen(), false);
    const wider = { 'border.publicPorts': [80, 443, 6379] };
    assert.match((await zone.update(wider, '--plan')).stdout, /\+ in tcp 6379 from 0\.0\.0\.0\/0/);
    await zone.update(wider);
    assert.equal(await isOpen(), true);
    await zone.update({ 'border.publicPorts': [80, 443] });
    assert.equal(await isOpen(), false);
    assert.match(
      await drift(),
      /in 1 of \d+ resources\n~ network\/security-group-rules-border.*\n.*tcp 23-23/,
    );
    await withAws(context, ({ ec2 }) => ec2.send(new RevokeSecurityGroupIngressCommand(rule)));
  });

  test('replaces its only border and keeps the addresses', async () => {
    const old = await zone.machine('border-0');
    await good('node', 'replace', zone.name, 'border-0', '--yes', '--on-failure', 'keep');
    const { id, publicIp, privateIp } = await zone.machine('border-0');
    assert.deepEqual([id === old.id, publicIp, privateIp], [false, old.publicIp, old.privateIp]);
    assert.equal((await fetch(`http://${publicIp}/web`)).status, 200);
    assert.equal(await fromVpc(`${old.id}.zone.local`), 'ENOTFOUND');
  });

  test('gets a second border and larger machines, and loses no request', async (t) => {
    const load = zone.load([false]);
    const keptAlive = zone.load([true]);
    t.after(() => Promise.all([load.stop(), keptAlive.stop()]));
    await zone.update({
      'border.count': 2,
      'border.instanceType': 't3.medium',
      'director.instanceType': 'm6i.large',
    });
    const report = await load.stop();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 200 });
    const kept = await keptAlive.stop();
    t.diagnostic(`over keep-alive connections: ${JSON.stringify(kept.failures)}`);
    assertRequests(kept, { minSent: 200 });
    // The resolver may have cached the answer from while border-0 was being replaced.
    await until('both addresses', 20, async () => (await fromOutside(`border.${zone.domain}`)).length === 2);
    assert.match((await good('etcd', 'backups', zone.name)).stdout, /before-update.*proven/);
    assert.match(
      (await zone.update({}, '--plan')).stdout,
      /needs no changes: its stored zone manifest matches the zone file/,
    );
    await zone.waitUntilHealthy();
  });

  test('keeps serving when one border loses power, and its watch replaces that border', async (t) => {
    await zone.update({ selfReplace: { afterSeconds: 1 } });
    const old = await zone.machine('border-1');
    const load = zone.load();
    t.after(() => load.stop());
    const fromMs = load.report().seconds * 1_000;
    await powerCut(old);
    const seconds = await zone.waitForWatch('one replacement', ({ done }) => done.length === 1);
    const report = await load.stop();
    t.diagnostic(
      `replaced after ${seconds} s; of ${report.sent} requests failed: ${JSON.stringify(report.failures)}`,
    );
    assert.equal((await fetch(`http://${old.publicIp}/web`)).status, 200);
    // Only requests on connections that were open to that border may fail, each connection once and within the 5 s for
    // which an idle one is kept. New connections try the next address, as browsers do.
    assertRequests(report, { minSent: 200, outage: { fromMs, untilMs: fromMs + 10_000, maxFailures: 5 } });
  });

  test("shrinks to one border, and deletes the other border's resources", async () => {
    await zone.update({ 'border.count': 1 });
    const { publicIp, privateIp } = await zone.machine('border-0');
    await until(
      'one address',
      20,
      async () => (await fromOutside(`border.${zone.domain}`)).join() === publicIp,
    );
    assert.equal(await fromVpc('router.zone.local'), privateIp);
    assert.match(await drift(), NO_DRIFT);
  });
});
