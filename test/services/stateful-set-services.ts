/** What release 0.4.0 stored, and left in its cluster, when it ran the manifests of one namespace as StatefulSets. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeOrDeleteServiceDefinition } from '../../activities/service/definitions.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { servicesRecordSchema, type RecordedService } from '../../domain/services/state/record.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import { committedServiceSpecs } from '../../domain/services/state/zone-state.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { withCommittedVersion } from '../../domain/store/migrations/services.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { runTool } from './applications.ts';
import type { ServiceHarness } from './harness.ts';

export interface StoredServices {
  /** The user's objects. */
  readonly manifests: readonly KubernetesObject[];
  readonly recorded: Readonly<Record<string, RecordedService>>;
  readonly specs: ServicesSpec;
  /** By digest. */
  readonly bundles: Readonly<Record<string, string>>;
  readonly cluster: readonly KubernetesObject[];
}

export function storedServices(namespace: string): StoredServices {
  const path = join(import.meta.dirname, `../fixtures/stateful-set-services/${namespace}.json`);
  const sample = JSON.parse(readFileSync(path, 'utf8')) as StoredServices & {
    readonly revisions?: Readonly<Record<string, Revision[]>>;
  };
  const document = { zone: 'zone03', zoneCreatedAt: '', updatedAt: new Date().toISOString() };
  const { services } = parseStoredDocument(
    servicesRecordSchema,
    { ...document, services: sample.recorded },
    path,
  );
  const recorded = Object.fromEntries(
    Object.entries(services).map(([service, one]) => [
      service,
      withCommittedVersion(one, sample.revisions?.[service] ?? []),
    ]),
  );
  return { ...sample, recorded, specs: committedServiceSpecs({ recorded }) };
}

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
