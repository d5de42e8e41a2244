/** Chromium without a window, for pictures of pages and for tests of them. */
import { join } from 'node:path';
import { chromium, type Browser, type Page } from 'playwright-core';
import { obtain } from '../../toolchain/index.ts';

export const openBrowser = async (): Promise<Browser> =>
  chromium.launch({
    executablePath: await obtain('chromium'),
    // The sandbox runs as root, where Chromium's own sandbox does not.
    args: ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb'],
  });

/** Keeps what a test sees for the documentation, where it is run with `ZONEWRIGHT_PICTURES=1`: the upper pixels. */
export async function keepPicture(page: Page, name: string, height: number): Promise<void> {
  if (process.env['ZONEWRIGHT_PICTURES'] !== '1') return;
  const { width = 0 } = page.viewportSize() ?? {};
  const clip = { x: 0, y: 0, width, height };
  await page.screenshot({ path: join(import.meta.dirname, `${name}.png`), clip });
}
