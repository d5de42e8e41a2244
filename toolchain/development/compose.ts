import type { Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const VERSION = '2.16.2';
const PACKAGE = 'github.com/compose-spec/compose-go/v2/cmd';

/** Docker Compose's own parser. Validates a Compose file and prints its normalized form. */
export const composeSpec: Tool = {
  name: 'compose-spec',
  version: VERSION,
  source: {
    kind: 'packages',
    file: 'compose-spec',
    packages: [
      developmentGoPackage({
        name: 'compose-spec',
        version: VERSION,
        seconds: 20,
        binaries: { 'compose-spec': PACKAGE },
      }),
    ],
  },
};
