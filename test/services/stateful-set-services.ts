/** What release 0.4.0 stored, and left in its cluster, when it ran the manifests of one namespace as StatefulSets. */
import { writeOrDeleteServiceDefinition } from '../../activities/service/definitions.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import type { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { runTool } from './applications.ts';
import type { ServiceHarness } from './harness.ts';
import { storedServices, type StoredServices } from './stored-services.ts';

/** Puts the services into the zone as a restore would, and waits until their pods are registered. */
export async function runStoredServices(
  { zone, recorded, bundles }: ServiceHarness<HollowZone>,
  namespace: string,
): Promise<StoredServices> {
  const stored = storedServices(namespace);
  const uid = await runTool(zone, 'kubectl', [
    'create',
    'namespace',
    namespace,
    '-o=jsonpath={.metadata.uid}',
  ]);
  const items = stored.cluster.map((one) => {
    const owners = one.metadata['ownerReferences'] as readonly object[] | undefined;
    const metadata = { ...one.metadata, ownerReferences: owners?.map((owner) => ({ ...owner, uid })) };
    // The API server chooses a Service's address.
    const { clusterIP, clusterIPs: _addresses, ...spec } = (one['spec'] ?? {}) as Record<string, unknown>;
    return { ...one, metadata, ...(one.kind === 'Service' && clusterIP !== 'None' && { spec }) };
  });
  await runTool(
    zone,
    'kubectl',
    ['create', '-f', '-'],
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );
  for (const [digest, text] of Object.entries(stored.bundles)) bundles.set(digest, text);
  for (const [service, one] of Object.entries(stored.recorded)) {
    recorded[service] = one;
    await writeOrDeleteServiceDefinition(zone.access.discovery, service, JSON.stringify(one.definition));
    // An unfinished roll has deregistered the older generation.
    const count = one.generations.at(-1)?.count ?? 0;
    await until(`the instances of ${service}`, 60, async () => {
      const { hosts } = await readServiceRouting(zone.access.discovery, service);
      return hosts.size >= count;
    });
  }
  return stored;
}
