/** Remembers the context of each Temporal client, so that its messages can be signed with that context's AWS identity. */
import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from './contexts.ts';

const contexts = new WeakMap<Client, ZonewrightContext>();

export function rememberContext(client: Client, context: ZonewrightContext): Client {
  contexts.set(client, context);
  return client;
}

export const contextOfClient = (client: Client): ZonewrightContext | undefined => contexts.get(client);
