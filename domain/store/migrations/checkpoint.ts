/** The checkpoint in `operations/<operation>/`, which `op clean-up` reads long after the operation has ended. */
import type { RawDocument } from '../formats.ts';

/** Release 0.2.0 stored the status as `account`. */
export const withStatus = ({ account, ...saved }: RawDocument): RawDocument => ({
  status: account,
  ...saved,
});
