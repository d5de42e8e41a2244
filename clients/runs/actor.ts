import { hostname, userInfo } from 'node:os';

/** The name recorded as the initiator of an action: `ZONEWRIGHT_ACTOR`, or `user@hostname`. */
export const currentUserIdentity = (): string =>
  process.env['ZONEWRIGHT_ACTOR'] || `${userInfo().username}@${hostname()}`;
