/**
 * Takes the screenshots for `docs/operate/troubleshooting.md` from the Temporal UI of a running sandbox, in headless Chromium.
 * They show the blocked roll from step 7 of `docs/start/tutorial.md`. `stuck-details.png` comes from `test/zone/temporal-ui.test.ts`.
 *
 *     node docs/pictures/take.ts list [query] [file]                  # a filtered list of workflows
 *     node docs/pictures/take.ts history <operation> [file] [pixels]  # an operation's Timeline tab, scrolled down
 *     node docs/pictures/take.ts details <operation> [file]           # an operation's User Metadata tab
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { readSandboxState } from '../../sandbox/state.ts';
import { openBrowser } from './browser.ts';

const SIZE = { width: 1440, height: 900 };
const LIMIT_KB = 300;

const state = readSandboxState();
if (state === undefined) throw new Error('Cannot take pictures: expected the sandbox to be up');
const base = `${state.temporalUi}/namespaces/${state.namespace}/workflows`;

/** The Temporal UI URL of an operation's latest run. */
async function runUrl(id: string): Promise<string> {
  const client = await connectTemporal(loadContext('sandbox'));
  try {
    const { runId } = await client.workflow.getHandle(id).describe();
    return `${base}/${encodeURIComponent(id)}/${runId}`;
  } finally {
    await client.connection.close();
  }
}

interface Picture {
  readonly url: string;
  readonly file: string;
  /** Selector of an element that appears once the page has loaded. */
  readonly readySelector: string;
  /** How far to scroll down a timeline, in pixels. */
  readonly scrollPixels: number;
}

async function pictureOf([kind = '', subject = '', file, pixels = '0']: readonly string[]): Promise<Picture> {
  const scrollPixels = Number(pixels);
  switch (kind) {
    case 'list': {
      const query = subject || "ZonewrightState IN ('running', 'waiting', 'blocked', 'undoing')";
      return {
        url: `${base}?query=${encodeURIComponent(query)}`,
        file: file ?? 'list',
        readySelector: 'table tbody tr',
        scrollPixels,
      };
    }
    case 'history':
      return {
        url: `${await runUrl(subject)}/timeline?sort=ascending`,
        file: file ?? subject,
        readySelector: 'main',
        scrollPixels,
      };
    case 'details':
      return {
        url: `${await runUrl(subject)}/user-metadata`,
        file: file ?? `${subject}-details`,
        readySelector: 'main',
        scrollPixels,
      };
    default:
      throw new Error(`Cannot take "${kind}": expected list, history or details`);
  }
}

/** Scrolls to the timeline, which is below the workflow's input, and expands it if it is minimized. */
async function revealHistory(page: Page, scrollPixels: number): Promise<void> {
  const title = page.getByRole('heading', { name: 'Timeline' });
  if ((await title.count()) === 0) return;
  const minimized = page.getByRole('button', { name: 'Minimized' });
  if ((await minimized.count()) > 0) await minimized.first().click();
  await title.first().evaluate((heading) => heading.scrollIntoView());
  // Scroll back by the height of the page header, which would cover the heading.
  await page.mouse.move(SIZE.width / 2, SIZE.height / 2);
  await page.mouse.wheel(0, -60 + scrollPixels);
  await page.waitForTimeout(700);
}

async function take(page: Page, { url, file, readySelector, scrollPixels }: Picture): Promise<void> {
  await page.goto(url, { waitUntil: 'domcontentloaded' });
  await page.locator(readySelector).first().waitFor({ timeout: 30_000 });
  await page.waitForTimeout(Number(process.env['SETTLE_MS'] ?? 2_500));
  await revealHistory(page, scrollPixels);
  const path = join(import.meta.dirname, `${file}.png`);
  await page.screenshot({ path });
  const kilobytes = Math.round(statSync(path).size / 1024);
  process.stdout.write(`${path} ${kilobytes} KB${kilobytes > LIMIT_KB ? `, more than ${LIMIT_KB}` : ''}\n`);
}

const picture = await pictureOf(process.argv.slice(2));
const browser = await openBrowser();
try {
  const page = await browser.newPage({ viewport: SIZE, colorScheme: 'light' });
  await take(page, picture);
} finally {
  await browser.close();
}
