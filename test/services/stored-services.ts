/** Reads the samples of what 0.4.0 stored for services from manifests. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { servicesRecordSchema, type RecordedService } from '../../domain/services/state/record.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import { committedServiceSpecs } from '../../domain/services/state/zone-state.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { withCommittedVersion } from '../../domain/store/migrations/services.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';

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
