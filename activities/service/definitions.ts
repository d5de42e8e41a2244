import { serviceUser } from '../../domain/discovery/access.ts';
import { coordinationPrefix, definitionKey, DEFINITIONS, overfullKey } from '../../domain/discovery/keys.ts';
import { definitionSchema, type Definition, type Entry } from '../../domain/discovery/values.ts';
import { readPrefix, removeUser, withDiscovery } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { below, valueOf } from './routing.ts';

/** How services are reached. One whose definition cannot be read has nothing that could be told. */
export const definitionsIn = (entries: readonly Entry[]): Record<string, Definition> =>
  Object.fromEntries(
    entries.flatMap(({ key, value }) => {
      const { data } = definitionSchema.safeParse(valueOf(value));
      return data ? [[key.slice(DEFINITIONS.length), data]] : [];
    }),
  );

/**
 * Writes how a service is reached, unless `check` throws for how all of the zone are: of two services that ask for the
 * same at the same time one finds it taken.
 */
export const claimDefinition = (
  access: EtcdAccess,
  service: string,
  definition: Definition,
  check: (held: Readonly<Record<string, Definition>>) => void,
): Promise<void> =>
  withDiscovery(access, async (client) => {
    const request_put = {
      key: Buffer.from(definitionKey(service)),
      value: Buffer.from(JSON.stringify(definition)),
    };
    for (let isWritten = false; !isWritten;) {
      const { revision, entries } = await readPrefix(client, DEFINITIONS);
      check(definitionsIn(entries));
      const isAsSeen = { target: 'Mod', result: 'Less', mod_revision: revision + 1 } as const;
      const { succeeded } = await client.kv.txn({
        compare: [{ ...below(DEFINITIONS), ...isAsSeen }],
        success: [{ request_put }],
        failure: [],
      });
      isWritten = succeeded;
    }
  });

/** Writes how a service is reached, or that it no longer is. */
export const writeDefinition = (
  access: EtcdAccess,
  service: string,
  definition: string | undefined,
): Promise<void> =>
  withDiscovery(access, async (client) => {
    if (definition === undefined) await client.delete().key(definitionKey(service));
    else await client.put(definitionKey(service)).value(definition);
  });

/** Takes a service that is no more from the users of the discovery etcd, with all that it kept there. */
export const forgetCoordination = (access: EtcdAccess, service: string): Promise<void> =>
  withDiscovery(access, async (client) => {
    await removeUser(client, serviceUser(service));
    await client.delete().prefix(coordinationPrefix(service));
    await client.delete().key(overfullKey(service));
  });
