/** Compares the table that the CLI draws during a roll with what a client of the real HAProxy saw. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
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

const strategy = { canary: { traffic_percent: [25] } };

function follow(t, { workflowId }) {
  const terminal = followOnTerminal(lab.client, workflowId);
  t.after(() => terminal.close());
  const rows = async () =>
    stripVTControlCharacters(terminal.frames().at(-1) ?? '')
      .replaceAll(/ +/g, ' ')
      .match(/^\w+ (old|new) \d.*/gm) ?? [];
  const shows = (...expected) => untilValue(rows, (found) => found.join() === expected.join());
  return { env: terminal.env, shows };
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

  test('shows the requests and errors of an application', async (t) => {
    const app = new TestApplication(lab, 'shop');
    await app.apply([deployment('shop')], { more: published('shop') });
    const handle = await app.start([deployment('shop', { tag: 'errors' })], {
      // The route guard's own requests would be counted too, and would stop the release.
      more: published('shop', { strategy: { ...strategy, synthetic_requests: false } }),
    });
    await compareWithClient(t, new HollowService(lab, 'shop'), handle);
  });

  test('shows instances and weights while the pods of a rollback start', async (t) => {
    const [service, app] = [new HollowService(lab, 'back'), new TestApplication(lab, 'cart')];
    await Promise.all([service.deploy('1'), app.apply([deployment('cart')], { more: published('cart') })]);
    const [tag, options] = ['never-ready', { rollback: true }];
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
