import type { Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const VERSION = '3.6.1';
const PACKAGE = 'github.com/zmap/zlint/v3/cmd/zlint';

/** Lints certificates against the RFCs. Tests run it on the certificates of zones. */
export const zlint: Tool = {
  name: 'zlint',
  version: VERSION,
  source: {
    kind: 'packages',
    file: 'zlint',
    packages: [
      developmentGoPackage({ name: 'zlint', version: VERSION, seconds: 10, binaries: { zlint: PACKAGE } }),
    ],
  },
};
