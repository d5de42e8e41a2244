/** Compares the input of a release with the zone's record, for the approval policy. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import type { ReleaseRequest } from '../../domain/applications/release.ts';
import {
  inspectComparison,
  inspectRelease,
  type InspectedRelease,
} from '../../domain/approvals/confined-release.ts';
import { ownProperty } from '../../domain/input/parse.ts';
import type { InputOf } from '../../domain/operations.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { readActiveZoneState, readServicesSpecOrThrow } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';
import { resourcesReceiptKey } from '../../connections/state/bundle-receipts.ts';
import { zoneNumbersOfAccount } from '../../domain/zone/dns/delegation.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { readObject, MAX_LARGE_OBJECT_BYTES } from '../cloud/store/objects.ts';
import { renderedResourcesKey } from '../../domain/zone/kubernetes/initial-resources.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';

/** The input of RollingServiceUpdate, ApplyServices or LookAtApplication. */
export type ReleaseInput =
  | InputOf<'RollingServiceUpdate'>
  | InputOf<'ApplyServices'>
  | { readonly zone: string; readonly request: ReleaseRequest };

export const releaseScopeQueries = (
  { s3 }: { readonly s3: S3Client },
  { bucket }: { readonly bucket: string },
) => ({
  /** Fails with `Declined` if an add-on's manifests were uploaded for other zones only. */
  'resources.checkZones': asActivity(
    'check the add-ons',
    async ({
      zones,
      digests,
    }: {
      readonly zones: readonly string[];
      readonly digests: readonly string[];
    }): Promise<void> => {
      for (const digest of digests) await assertResourcesMeantFor(s3, bucket, zones, digest);
    },
  ),
  'release.inspect': asActivity(
    'check the release',
    async (input: ReleaseInput): Promise<InspectedRelease> => {
      const signal = Context.current().cancellationSignal;
      const zone = await readActiveZoneState(s3, { bucket, zone: input.zone }, signal);
      if ('request' in input) return inspectComparison(zone, input.request);
      const release =
        'service' in input
          ? inspectRoll(zone, input)
          : inspectApply(
              zone,
              input,
              await readServicesSpecOrThrow(s3, { bucket, services: input.services }, signal),
            );
      const isHere = input.bucket === bucket && input.environment === zone.environment;
      return isHere ? release : { ...release, beyondService: 'names another zone store or environment' };
    },
  ),
});

/** Manifests without any receipt are accepted, because a recovery can bring back manifests that were stored without one. */
async function assertResourcesMeantFor(
  s3: S3Client,
  bucket: string,
  zones: readonly string[],
  digest: string,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const read = async (key: string): Promise<string | undefined> =>
    (await readObject(s3, { bucket, key }, signal, MAX_LARGE_OBJECT_BYTES))?.text;
  const text = (await read(renderedResourcesKey(digest))) ?? '';
  for (const zone of zones)
    if (
      (await read(resourcesReceiptKey(zone, text))) ||
      (await readManifest(s3, { bucket, key: manifestKey(zone) }, signal))?.manifest.facts?.resources?.some(
        (one) => one.digest === digest,
      )
    )
      return;
  const others = await Promise.all(
    zoneNumbersOfAccount(undefined).map((number) => read(resourcesReceiptKey(zoneName(number), text))),
  );
  if (others.some(Boolean))
    throw new ZonewrightError(
      'Declined',
      `Cannot use the manifests ${digest.slice(0, 12)} in ${zones.join(' or ')}: they were uploaded for another zone; apply the zone file, which uploads them for this zone`,
    );
}

function inspectRoll(zone: ZoneState, input: InputOf<'RollingServiceUpdate'>): InspectedRelease {
  const { service, spec, ifCommitted, together = {}, applications = [] } = input;
  const own = (ifCommitted ? [spec, ifCommitted.spec] : [spec]).map((one) => [service, one] as const);
  return inspectRelease(zone, { specs: [...own, ...Object.entries(together)], applications, isApply: false });
}

/** The workflow changes no numbered service outside `changes`, so a file may also hold the services of other users. */
function inspectApply(
  zone: ZoneState,
  input: InputOf<'ApplyServices'>,
  file: ServicesSpec,
): InspectedRelease {
  const { only, prune, inheritedCounts, changes = [], applications = [] } = input;
  const services = resolveEndpoints(zone, file);
  const locksZone = changes.length + applications.length === 0;
  const selected = Object.entries(services).filter(([service]) => only?.includes(service) ?? true);
  const specs = [
    ...changes.map((service) => [service, ownProperty(services, service)] as const),
    ...selected.filter(([, spec]) => locksZone || spec.from),
  ];
  const release = inspectRelease(zone, { specs, applications, isApply: true });
  if (prune) return { ...release, beyondService: 'removes services' };
  return locksZone || inheritedCounts ? { ...release, beyondService: 'applies to the whole zone' } : release;
}
