import type { Tool } from '../tool.ts';

/** Takes screenshots of the Temporal UI. Chromium crashes if no fonts are installed. */
export const chromium: Tool = {
  name: 'chromium',
  version: 'installed',
  source: { kind: 'apt', packages: ['chromium', 'fonts-dejavu'], file: '/usr/bin/chromium', seconds: 40 },
};
