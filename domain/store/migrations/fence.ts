/** `zones/<zone>/fence.json` */
import type { RawDocument } from '../formats.ts';

/**
 * Release 0.1.0 stored only the last lease, and never cleared it. It is read as a lease without holders, so the next
 * `keeper.settle` raises the lease number.
 */
export function withHolders(fence: RawDocument): RawDocument {
  return 'holders' in fence || 'since' in fence ? fence : { ...fence, since: '', holders: [] };
}
