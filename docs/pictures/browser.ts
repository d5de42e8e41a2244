/** Headless Chromium, for screenshots and for tests of web pages. */
import { chromium, type Browser } from 'playwright-core';
import { obtainToolByName } from '../../toolchain/index.ts';

export const openBrowser = async (): Promise<Browser> =>
  chromium.launch({
    executablePath: await obtainToolByName('chromium'),
    // Chromium's own sandbox does not work as root.
    args: ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb'],
  });
