import { goParcel } from './go-module.ts';
import type { Tool } from './tool.ts';

const VERSION = '3.7.3';
const PACKAGE = 'github.com/zmap/zlint/v3/cmd/zlint';

/** Holds certificates up to the RFCs; tests do so with those that zones have. */
export const zlint: Tool = {
  name: 'zlint',
  version: VERSION,
  source: {
    kind: 'parcel',
    file: 'zlint',
    parcel: goParcel({ name: 'zlint', version: VERSION, seconds: 10, binaries: { zlint: PACKAGE } }),
  },
  install: `go install ${PACKAGE}@v${VERSION}`,
};
