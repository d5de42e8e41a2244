/** The Temporal UI can find a blocked operation by its state, and shows its question. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../clients/access/free-port.ts';
import { openBrowser } from '../../docs/pictures/browser.ts';
import { waitForExplanation } from '../workflows/toy-runtime.ts';
import { skipWithout } from '../optional-tools.ts';
import { ToyOperations } from './toy-operations.ts';

const TIMEOUT_MS = 120_000;

const skip = await skipWithout('chromium');

test(
  'the Temporal UI finds an operation by state and shows its open question',
  { skip, timeout: 400_000 },
  async (t) => {
    const uiPort = await findFreeLocalPort();
    const toys = await ToyOperations.open(uiPort);
    t.after(() => toys.close());
    const run = await toys.start({ zone: 'zone03', approval: true });
    const { question, state } = await waitForExplanation(run, (status) => status.question !== undefined);
    const browser = await openBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light' });
    page.setDefaultTimeout(TIMEOUT_MS);
    const workflows = `http://127.0.0.1:${uiPort}/namespaces/default/workflows`;
    await page.goto(`${workflows}?query=${encodeURIComponent(`ZonewrightState = '${state}'`)}`);
    await page.getByRole('link', { name: run.id }).first().waitFor();
    const { runId } = await run.handle.describe();
    await page.goto(`${workflows}/${run.id}/${runId}/user-metadata`);
    const details = page.frameLocator('iframe').first();
    await details.getByText(`answers: ${question!.choices.join(', ')}`).waitFor();
    await page.goto(`${workflows}/${run.id}/${runId}/history?sort=ascending`);
    // Activities and timers have human-readable summaries.
    await page
      .getByText(/deadline of/)
      .first()
      .waitFor();
    assert.equal((await run.handle.describe()).status.name, 'RUNNING');
    await run.handle.terminate();
  },
);
