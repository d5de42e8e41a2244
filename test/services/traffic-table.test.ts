/** Compares the table that the CLI draws during a roll with what a client of the real HAProxy saw. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual, stripVTControlCharacters } from 'node:util';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { deadlineMs, untilValue } from '../waiting.ts';
import { waitForQuestion } from '../workflows/toy-runtime.ts';
import { abort, published, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService } from './hollow-service.ts';
import { deployment } from './manifest-fixtures.ts';
import { followOnTerminal } from './terminal.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

/** Longer than a request needs to get from a router's counters to the terminal. */
const REPORT_MS = deadlineMs(5);
const strategy = { canary: { traffic_percent: [25] } };

function follow(t, { workflowId }) {
  const terminal = followOnTerminal(lab.client, workflowId);
  t.after(() => terminal.close());
  const rows = async () =>
    stripVTControlCharacters(terminal.frames().at(-1) ?? '')
      .replaceAll(/ +/g, ' ')
      .match(/^\w+ (old|new) \d.*/gm) ?? [];
  const shows = (...expected) => untilValue(rows, (found) => found.join() === expected.join());
  const counts = async () =>
    (await rows()).map((row) => {
      const [, failed = 0, requests = 0] = /\((\d+) of (\d+)\)/.exec(row) ?? [];
      return { requests: Number(requests), failed: Number(failed) };
    });
  return { env: terminal.env, shows, counts };
}

/** The counts once the routers have reported every request so far. */
async function settled(counts) {
  let found = await untilValue(counts, ([, next]) => next?.requests > 0);
  for (let last; !isDeepStrictEqual(found, last); found = await counts()) {
    last = found;
    await sleep(REPORT_MS);
  }
  return found;
}

/** The canary fails every request, but gets too few to be stopped. */
async function compareWithClient(t, service, handle) {
  const { name } = service;
  await waitForQuestion({ handle });
  const { shows, env } = follow(t, handle);
  await shows(`${name} old 2 75% - -`, `${name} new 1 25% - -`);
  // 25% of this is no whole number, so the counted share differs from the weight.
  const { 1: good, errors: bad } = await service.answers(25);
  await shows(
    `${name} old 2 75% ${4 * good}% 0.0% (0 of ${good})`,
    `${name} new 1 25% ${4 * bad}% 100.0% (${bad} of ${bad})`,
  );
  for (const flag of ['--json', '--wait=5s']) {
    const { stdout, stderr } = await zonewright(['op', 'show', handle.workflowId, flag], { env });
    assert.match(stdout + stderr, /roll-back/);
    assert.doesNotMatch(stdout + stderr, /weight/i);
  }
  await abort(handle);
  await shows();
}

suite('the terminal', { concurrency: true, timeout: deadlineMs(300) }, () => {
  test('shows the requests and errors of a numbered service', async (t) => {
    const service = new HollowService(lab, 'numbered');
    await service.deploy('1');
    await compareWithClient(t, service, await service.roll('errors', { with: { strategy } }));
  });

  test('shows the requests and errors of an application without synthetic requests', async (t) => {
    const app = new TestApplication(lab, 'shop');
    await app.apply([deployment('shop')], { more: published('shop') });
    const handle = await app.start([deployment('shop', { tag: 'errors' })], {
      more: published('shop', { strategy: { ...strategy, synthetic_requests: false } }),
    });
    await compareWithClient(t, new HollowService(lab, 'shop'), handle);
  });

  test("adds a client's requests and errors to the synthetic requests of an application", async (t) => {
    const app = new TestApplication(lab, 'till');
    await app.apply([deployment('till')], { more: published('till') });
    // This canary answers the synthetic requests, and fails those of the client.
    const handle = await app.start([deployment('till', { tag: 'api-errors' })], {
      more: published('till', { strategy }),
    });
    await waitForQuestion({ handle });
    const { counts } = follow(t, handle);
    // Only the route guard has sent requests so far, and it sends none while the canary waits.
    const [old, next] = await settled(counts);
    assert.deepEqual([old.failed, next.failed], [0, 0]);
    const { 1: good, 'api-errors': bad } = await new HollowService(lab, 'till').answers(25, 'api');
    const expected = [
      { requests: old.requests + good, failed: 0 },
      { requests: next.requests + bad, failed: bad },
    ];
    await untilValue(counts, (found) => isDeepStrictEqual(found, expected));
    await abort(handle);
  });

  test('shows instances and weights while the pods of a rollback start', async (t) => {
    const service = new HollowService(lab, 'back');
    const app = new TestApplication(lab, 'cart');
    await Promise.all([service.deploy('1'), app.apply([deployment('cart')], { more: published('cart') })]);
    const tag = 'never-ready';
    const options = { rollback: true };
    const rollbacks = {
      back: () => service.roll(tag, { options }),
      cart: () => app.start([deployment('cart', { tag })], { options, more: published('cart') }),
    };
    for (const [name, start] of Object.entries(rollbacks)) {
      const handle = await start();
      await follow(t, handle).shows(`${name} old 2 100% - -`, `${name} new 0 0% - -`);
      // The next attempt of `application.ready` needs its own details beside the traffic.
      const [{ heartbeatDetails }] = (await handle.describe()).raw.pendingActivities;
      if (name === 'cart') assert.match(String(heartbeatDetails.payloads[0].data), /"shrunk".*"traffic"/);
      await abort(handle);
    }
  });
});
