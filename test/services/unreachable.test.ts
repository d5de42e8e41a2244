/** Releases whose health check passes while the router cannot connect, with real controllers, agents and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { WorkflowHandle } from '@temporalio/client';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { deadlineMs } from '../waiting.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService } from './hollow-service.ts';

let lab: ServiceHarness<HollowZone>;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

/** Rolls to a version whose health check is on a second container. Returns why the roll failed. */
async function failureOf(
  service: HollowService,
  tag: string,
  soakSeconds: number,
  more: object = {},
): Promise<string> {
  const containers = [
    { name: 'web', image: `web:${tag}`, port: 8080 },
    { name: 'health', image: 'health:1', port: 8081 },
  ];
  const handle: WorkflowHandle = await service.roll(tag, {
    with: { containers, health: { port: 8081 }, ...more },
    options: { soakSeconds },
  });
  return handle.result().then(
    () => 'it was committed',
    ({ cause }) => cause.message,
  );
}

const REFUSED = /router of i-\w+ cannot connect to [\w-]+@\d: Connection refused.*everything was undone/s;

suite('an unreachable release', { concurrency: true, timeout: deadlineMs(300) }, () => {
  for (const [name, strategy] of Object.entries({
    plain: {},
    canary: { canary: { traffic_percent: [50], pause_seconds: 1 } },
    staged: { surge: 1 },
    'no-standby': { keep_old_instances: false },
  }))
    test(`is undone without a soak, and no request fails (${name})`, async (t) => {
      const service = new HollowService(lab, name);
      await service.deploy('1');
      const load = service.load(5);
      t.after(() => load.stop());
      assert.match(await failureOf(service, 'unreachable', 0, { strategy }), REFUSED);
      assert.deepEqual([(await load.stop()).errors, await service.answers(4)], [{}, { 1: 4 }]);
    });

  test('fails as a first deployment', async () => {
    assert.match(await failureOf(new HollowService(lab, 'first'), 'unreachable', 0), REFUSED);
  });

  test('fails as a TCP service', async () => {
    const port = await findFreeLocalPort();
    const more = {
      public_endpoints: [{ name: 'stream', port, scheme: 'tcp' }],
      containers: [
        { name: 'web', image: 'web:unreachable', port },
        { name: 'health', image: 'health:1', port: 8081 },
      ],
    };
    assert.match(await failureOf(new HollowService(lab, 'stream'), 'unreachable', 0, more), REFUSED);
  });

  test('is committed if the service is not published', async () => {
    const service = new HollowService(lab, 'private');
    assert.equal(await failureOf(service, 'unreachable', 0, { public_endpoints: [] }), 'it was committed');
  });

  test('fails its soak if the router loses it, without requests or an error threshold', async () => {
    const service = new HollowService(lab, 'lost');
    await service.deploy('1');
    const strategy = { error_threshold: 'off' };
    assert.match(await failureOf(service, 'late-unreachable', 60, { strategy }), REFUSED);
    assert.deepEqual(await service.answers(4), { 1: 4 });
  });
});
