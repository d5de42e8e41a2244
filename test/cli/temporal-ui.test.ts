/** An operation that asks, as it is found and understood in the Temporal UI: by its state, and by what it says of itself. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePort } from '../../clients/access/free-port.ts';
import { openBrowser } from '../../docs/pictures/browser.ts';
import { explained } from '../workflows/frame.ts';
import { skipWithout } from '../optional-tools.ts';
import { ToyOperations } from './toy-operations.ts';

const PATIENCE_MS = 120_000;

const skip = await skipWithout('chromium');

test(
  'an operation that asks is found and understood in the Temporal UI',
  { skip, timeout: 400_000 },
  async (t) => {
    const uiPort = await freePort();
    const toys = await ToyOperations.open(uiPort);
    t.after(() => toys.close());
    const run = await toys.start({ zone: 'zone03', approval: true });
    const { question, state } = await explained(run, (said) => said.question !== undefined);
    const browser = await openBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light' });
    page.setDefaultTimeout(PATIENCE_MS);
    const workflows = `http://127.0.0.1:${uiPort}/namespaces/default/workflows`;
    await page.goto(`${workflows}?query=${encodeURIComponent(`ZonewrightState = '${state}'`)}`);
    await page.getByRole('link', { name: run.id }).first().waitFor();
    const { runId } = await run.handle.describe();
    await page.goto(`${workflows}/${run.id}/${runId}/user-metadata`);
    const details = page.frameLocator('iframe').first();
    await details.getByText(`answers: ${question!.choices.join(', ')}`).waitFor();
    await page.goto(`${workflows}/${run.id}/${runId}/history?sort=ascending`);
    // Activities and timers say in words what they are for.
    await page
      .getByText(/deadline of/)
      .first()
      .waitFor();
    assert.equal((await run.handle.describe()).status.name, 'RUNNING');
    await run.handle.terminate();
  },
);
