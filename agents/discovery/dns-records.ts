import type { Etcd3 } from 'etcd3';
import { BORDERS_PREFIX } from '../../domain/discovery/keys.ts';
import { zoneDnsRecordEntries, type NamedMachine } from '../../domain/discovery/names.ts';
import { parseEtcdEntries, type RoutingProjection } from '../../domain/discovery/projection.ts';
import { borderSchema, type EtcdEntry, type ServiceRoutes } from '../../domain/discovery/values.ts';
import { commitInBatches, putOp, deleteOp } from './transactions.ts';

export interface DnsRecordSources extends Pick<RoutingProjection, 'members' | 'definitions'> {
  readonly services: ServiceRoutes;
  readonly borders: readonly EtcdEntry[];
  readonly directors: readonly NamedMachine[];
}

/** Syncs the zone's internal DNS records in etcd with its machines and services, and deletes all other records. */
export async function syncDnsRecords(
  client: Etcd3,
  stored: readonly EtcdEntry[],
  sources: DnsRecordSources,
): Promise<void> {
  const existing = new Map(stored.map(({ key, value }) => [key, value]));
  const wanted = zoneDnsRecordEntries(machinesOf(sources), sources.services, sources.definitions);
  const changes = [
    ...[...existing.keys()].filter((key) => !wanted.has(key)).map(deleteOp),
    ...[...wanted]
      .filter(([key, value]) => existing.get(key) !== value)
      .map(([key, value]) => putOp(key, value)),
  ];
  await commitInBatches(client, changes);
}

function machinesOf({ members, borders, directors }: DnsRecordSources): NamedMachine[] {
  const routers = [...parseEtcdEntries(borders, BORDERS_PREFIX, borderSchema, [])].map(
    ([instanceId, border]) => ({
      instanceId,
      ...border,
    }),
  );
  return [
    ...directors,
    ...[...members.values(), ...routers].flatMap(({ name, instanceId, privateIp }) =>
      privateIp === undefined ? [] : [{ name, instanceId, privateIp }],
    ),
  ];
}
