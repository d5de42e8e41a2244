import { goPackage } from './go-module.ts';
import type { Tool } from './tool.ts';

const VERSION = '3.6.1';
const PACKAGE = 'github.com/zmap/zlint/v3/cmd/zlint';

/** Holds certificates up to the RFCs; tests do so with those that zones have. */
export const zlint: Tool = {
  name: 'zlint',
  version: VERSION,
  source: {
    kind: 'packages',
    file: 'zlint',
    packages: [goPackage({ name: 'zlint', version: VERSION, seconds: 10, binaries: { zlint: PACKAGE } })],
  },
};
