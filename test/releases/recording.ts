import { servicesRecordMutations } from '../../activities/service/record-mutations.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import { podsOf } from '../../workflows/service/application/record.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { MemoryCloud } from './memory-cloud.ts';
import type { RecordedRun } from './recorded-run.ts';

/** The sample zone whose stored documents are being recorded. */
export interface Recording {
  readonly cloud: MemoryCloud;
  readonly bucket: string;
  readonly manifest: ZoneManifest;
  /** The recorded history of a workflow type; by default that of its successful run. */
  readonly run: (type: string, scene?: string) => RecordedRun;
  /** Writes a sample that is not a text object of the zone store. */
  readonly write: (path: string, content: unknown) => Promise<void>;
}

/**
 * Stores the records that a first apply of these services leaves, and returns its rolls.
 *
 * @param duringRoll the fields that a service's record has only until its roll ends
 */
export async function noteServices({ cloud, bucket, manifest }: Recording, services, duringRoll = {}) {
  const ground = zoneStateOf(manifest, undefined);
  const options = rollOptionsSchema.parse({});
  const { rolls, releases = [] } = planApply({ ground, services, running: {}, options, prune: false });
  const { zone, updatedAt: at } = manifest;
  const released = releases
    .flatMap((one) => one.services)
    .map((one) => ({
      ...one,
      placement: undefined,
      next: podsOf(one.version, Number(one.spec.num_instances)),
    }));
  const recorded = [...rolls, ...released].map(
    ({ service, spec, definition, placement, next: generation }) => [
      service,
      {
        spec,
        version: generation.version,
        definition,
        placement,
        generations: [generation],
        ...duringRoll,
        operation: 'apply',
        at,
      },
    ],
  );
  await servicesRecordMutations(cloud.clients)['services.note']({
    bucket,
    zone,
    at,
    services: Object.fromEntries(recorded),
    revisedBy: { actor: 'alice', reason: 'first start' },
  });
  return rolls;
}
