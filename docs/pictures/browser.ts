/** Headless Chromium, for screenshots and for tests of web pages. */
import { chromium, type Browser } from 'playwright-core';
import { obtainToolByName } from '../../toolchain/index.ts';

/** Chromium would otherwise call Google's servers for accounts, updates and form filling. */
const ONLY_LOOPBACK = '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1';

export const openBrowser = async (program?: string): Promise<Browser> =>
  chromium.launch({
    executablePath: program ?? (await obtainToolByName('chromium')),
    // Chromium's own sandbox does not work as root.
    args: ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb', ONLY_LOOPBACK],
  });
