import { serviceUser } from '../../domain/discovery/access.ts';
import {
  serviceCoordinationKeyPrefix,
  routingDefinitionKey,
  DEFINITIONS_PREFIX,
  overQuotaKey,
} from '../../domain/discovery/keys.ts';
import { definitionSchema, type RoutingDefinition, type EtcdEntry } from '../../domain/discovery/values.ts';
import { readEtcdKeysWithPrefix, removeDiscoveryUser, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { etcdPrefixRange, parseJsonOrText } from './routing.ts';

/** Parses service definitions from discovery entries, skipping invalid ones. */
export const parseServiceDefinitions = (entries: readonly EtcdEntry[]): Record<string, RoutingDefinition> =>
  Object.fromEntries(
    entries.flatMap(({ key, value }) => {
      const { data } = definitionSchema.safeParse(parseJsonOrText(value));
      return data ? [[key.slice(DEFINITIONS_PREFIX.length), data]] : [];
    }),
  );

/**
 * Writes a service's definition unless `check`, which is given all current definitions, throws. The write is
 * conditional, so if two services claim the same port or name concurrently, one of them sees the conflict.
 */
export const writeDefinitionIfNoConflict = (
  access: EtcdAccess,
  service: string,
  definition: RoutingDefinition,
  check: (held: Readonly<Record<string, RoutingDefinition>>) => void,
): Promise<void> =>
  withDiscoveryEtcd(access, async (client) => {
    const request_put = {
      key: Buffer.from(routingDefinitionKey(service)),
      value: Buffer.from(JSON.stringify(definition)),
    };
    for (let isWritten = false; !isWritten;) {
      const { revision, entries } = await readEtcdKeysWithPrefix(client, DEFINITIONS_PREFIX);
      check(parseServiceDefinitions(entries));
      const unchanged = { target: 'Mod', result: 'Less', mod_revision: revision + 1 } as const;
      const { succeeded } = await client.kv.txn({
        compare: [{ ...etcdPrefixRange(DEFINITIONS_PREFIX), ...unchanged }],
        success: [{ request_put }],
        failure: [],
      });
      isWritten = succeeded;
    }
  });

/** Writes a service's definition, or deletes it if `definition` is undefined. */
export const writeOrDeleteServiceDefinition = (
  access: EtcdAccess,
  service: string,
  definition: string | undefined,
): Promise<void> =>
  withDiscoveryEtcd(access, async (client) => {
    if (definition === undefined) await client.delete().key(routingDefinitionKey(service));
    else await client.put(routingDefinitionKey(service)).value(definition);
  });

/** Deletes a removed service's user and coordination keys from the discovery etcd. */
export const deleteServiceEtcdUserAndKeys = (access: EtcdAccess, service: string): Promise<void> =>
  withDiscoveryEtcd(access, async (client) => {
    await removeDiscoveryUser(client, serviceUser(service));
    await client.delete().prefix(serviceCoordinationKeyPrefix(service));
    await client.delete().key(overQuotaKey(service));
  });
