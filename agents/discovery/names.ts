import type { Etcd3 } from 'etcd3';
import { BORDERS } from '../../domain/discovery/keys.ts';
import { nameRecords, type NamedMachine } from '../../domain/discovery/names.ts';
import { readAll, type Projection } from '../../domain/discovery/projection.ts';
import { borderSchema, type Entry, type ServiceViews } from '../../domain/discovery/values.ts';
import { doAll, put, remove } from './operations.ts';

export interface NamedThings extends Pick<Projection, 'members' | 'definitions'> {
  readonly services: ServiceViews;
  readonly borders: readonly Entry[];
  readonly directors: readonly NamedMachine[];
}

/** Syncs the zone's internal DNS records in etcd with its machines and services, and deletes all other records. */
export async function writeNames(
  client: Etcd3,
  stored: readonly Entry[],
  sources: NamedThings,
): Promise<void> {
  const existing = new Map(stored.map(({ key, value }) => [key, value]));
  const wanted = nameRecords(machinesOf(sources), sources.services, sources.definitions);
  const changes = [
    ...[...existing.keys()].filter((key) => !wanted.has(key)).map(remove),
    ...[...wanted]
      .filter(([key, value]) => existing.get(key) !== value)
      .map(([key, value]) => put(key, value)),
  ];
  await doAll(client, changes);
}

function machinesOf({ members, borders, directors }: NamedThings): NamedMachine[] {
  const routers = [...readAll(borders, BORDERS, borderSchema, [])].map(([instanceId, border]) => ({
    instanceId,
    ...border,
  }));
  return [
    ...directors,
    ...[...members.values(), ...routers].flatMap(({ name, instanceId, privateIp }) =>
      privateIp === undefined ? [] : [{ name, instanceId, privateIp }],
    ),
  ];
}
