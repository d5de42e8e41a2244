/** A user finds and controls toy operations in the Temporal UI. `test/zone/temporal-ui.test.ts` does so for a real roll. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { blockedOperationsLink } from '../../../connections/temporal-ui.ts';
import { skipWithout } from '../../optional-tools.ts';
import { explain, ToyRuntime, waitForQuestion } from '../../workflows/toy-runtime.ts';
import { SIGNAL_GUARD_INTERCEPTOR_PATH } from '../../../workers/bundle.ts';
import { TemporalUiPage } from './temporal-ui-page.ts';
import { deadlineMs } from '../../waiting.ts';

suite('the Temporal UI', { skip: await skipWithout('chromium'), timeout: deadlineMs(400) }, () => {
  let toys: ToyRuntime;
  let ui: string;
  before(async () => {
    const port = await findFreeLocalPort();
    ui = `http://127.0.0.1:${port}`;
    const entry = 'test/workflows/toys-signals.ts';
    toys = await ToyRuntime.openReal([SIGNAL_GUARD_INTERCEPTOR_PATH], entry, undefined, port);
  });
  after(() => toys.close());

  test('lists a blocked operation, shows what to send, and sends it', async (t) => {
    await (await toys.start('ToyZone')).handle.result();
    const run = await toys.start('ToyZone', { zone: 'zone03' }, (cloud) =>
      cloud.fail('vpc.create vpc', { type: 'CloudRefused', times: 2 }),
    );
    await waitForQuestion(run);
    const page = await TemporalUiPage.open(t);
    const link = blockedOperationsLink({ temporal: { address: toys.env.address, namespace: 'default', ui } });
    const rows = await page.openFromList(link ?? '', run.workflowId);
    assert.equal(rows.length, 1);
    await page.readCurrentDetails(/CloudRefused[^]*Send a Signal[^]*retry: try again/);
    await page.openTab('Event History');
    await page.page
      .getByText(/deadline of/)
      .first()
      .waitFor();
    await page.openTab('User Metadata');
    await page.sendSignal('approve');
    await page.readCurrentDetails(/Signal refused.*expected retry, roll-back, keep/);
    await page.sendSignal('retry');
    await page.readCurrentDetails(/retry with data "failure-2"/);
    await page.sendSignal('retry', '"failure-2"');
    await run.handle.result();
    const answered = (await explain(run)).decisions.map(({ question }) => question);
    assert.deepEqual(answered, ['failure-1', 'failure-2']);
  });

  test("leads from a parent operation to its child's question", async (t) => {
    toys.cloudFor('toy-child').open();
    const run = await toys.start('ToyParent');
    const page = await TemporalUiPage.open(t);
    await page.openFromList(`${ui}/namespaces/default/workflows`, run.workflowId);
    await page.readCurrentDetails(/child operation/);
    const child = await page.followLinkInDetails('toy-child');
    await child.readCurrentDetails(/Make the toy zone\?/);
    await child.sendSignal('approve');
    await run.handle.result();
  });
});
