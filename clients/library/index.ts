/** The entry point of the package. `api.ts` declares and describes what it exports. */
import type * as api from './api.ts';
import { ZonewrightClientError } from './error.ts';

export type * from './api.ts';
export { ZonewrightClientError };

export const connect: typeof api.connect = async (options = {}) => (await loadClient()).openClient(options);

export const loadPayloadCodec: typeof api.loadPayloadCodec = async (options = {}) =>
  (await loadClient()).openPayloadCodec(options);

/** Checks the version of Node first, because an older one cannot load the client. */
async function loadClient(): Promise<typeof import('./client.ts')> {
  if (Number.parseInt(process.versions.node) < 26) {
    throw new ZonewrightClientError('usage', `Cannot use the library on Node ${process.versions.node}`, {
      expectation: 'Node 26 or later',
    });
  }
  return import('./client.ts');
}
