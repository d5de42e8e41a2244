/** The entry point of the package. `api.ts` declares and describes what it exports. */
import type * as api from './api.ts';
import { ZonewrightClientError } from './error.ts';

export type * from './api.ts';
export { ZonewrightClientError };

export const connect: typeof api.connect = async (options = {}) => (await loadClient()).openClient(options);

export const loadPayloadCodec: typeof api.loadPayloadCodec = async (options = {}) =>
  (await loadClient()).openPayloadCodec(options);

/** The CLI can switch to a newer Node, but a library runs on its caller's. So check before loading code that needs one. */
async function loadClient(): Promise<typeof import('./client.ts')> {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (!(major > 24 || (major === 24 && minor >= 2) || (major === 22 && minor >= 19))) {
    throw new ZonewrightClientError('usage', `Cannot use the library on Node ${process.versions.node}`, {
      expectation: 'Node 26 or later',
    });
  }
  return import('./client.ts');
}
