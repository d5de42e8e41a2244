/** Headless Chromium, for screenshots and for tests of web pages. */
import { chromium, type Browser } from 'playwright-core';
import { obtainToolByName } from '../../toolchain/index.ts';

export const openBrowser = async (program?: string): Promise<Browser> =>
  chromium.launch({
    executablePath: program ?? (await obtainToolByName('chromium')),
    // Chromium's own sandbox does not work as root.
    args: ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb'],
  });
