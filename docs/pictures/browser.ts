/** Headless Chromium, for screenshots and for tests of web pages. */
import { join } from 'node:path';
import { chromium, type Browser, type Page } from 'playwright-core';
import { obtain } from '../../toolchain/index.ts';

export const openBrowser = async (): Promise<Browser> =>
  chromium.launch({
    executablePath: await obtain('chromium'),
    // Chromium's own sandbox does not work as root.
    args: ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb'],
  });

/** If `ZONEWRIGHT_PICTURES=1` is set, saves the top `height` pixels of the page as a picture for the docs. */
export async function keepPicture(page: Page, name: string, height: number): Promise<void> {
  if (process.env['ZONEWRIGHT_PICTURES'] !== '1') return;
  const { width = 0 } = page.viewportSize() ?? {};
  const clip = { x: 0, y: 0, width, height };
  await page.screenshot({ path: join(import.meta.dirname, `${name}.png`), clip });
}
