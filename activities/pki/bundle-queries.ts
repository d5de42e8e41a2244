/** Opens the Kubernetes manifests of a release, for the approval policy. */
import { hash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { Context } from '@temporalio/activity';
import { z } from 'zod';
import { bundleReceiptKey } from '../../connections/state/bundle-receipts.ts';
import type { BundledObject, PackedBundle } from '../../domain/applications/bundle.ts';
import { reachOfObjects, type ClusterClaims, claimsOf } from '../../domain/approvals/confined-objects.ts';
import { widestReach, type BundleUse } from '../../domain/approvals/confined-release.ts';
import type { ReleaseReach } from '../../domain/approvals/scope.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { bundleKey, MAX_BUNDLE_BYTES } from '../../domain/services/spec/deployment.ts';
import { currentRevisions, revisionsKey } from '../../domain/services/state/revisions.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { openBundle } from '../cloud/store/bundles.ts';
import { readObject } from '../cloud/store/objects.ts';
import { readActiveZoneState, readServiceRevisions } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';

type Clients = Pick<WorkerAwsClients, 's3' | 'kms'>;

interface BundleInZone extends BundleUse {
  readonly zone: string;
  /** The services of the release. */
  readonly services: readonly string[];
}

export const bundleQueries = (clients: Clients, { bucket }: { readonly bucket: string }) => ({
  /** Compares a bundle with the bundle that it replaces. Fails with `Declined` if the bundle is not meant for the zone. */
  'manifests.inspect': asActivity(
    'check the manifests',
    async (use: BundleInZone): Promise<ReleaseReach & { readonly claims?: ClusterClaims }> => {
      const { zone, bundle, replaces } = use;
      const text = await openVerified(clients, bucket, bundle);
      if (!(await isMeantForZone(clients, bucket, use, text)))
        throw new ZonewrightError(
          'Declined',
          `Cannot use the manifests ${bundle.slice(0, 12)} in ${zone}: they were not uploaded for this zone; apply their file with zonewright 0.5.0 or later`,
        );
      if (replaces === undefined) return {};
      const committed = unpack(await openVerified(clients, bucket, replaces.bundle));
      const wanted = unpack(text);
      if (committed === undefined || wanted === undefined)
        return { beyondService: 'has manifests that cannot be compared with the committed manifests' };
      const reach = widestReach(reachOfObjects(committed, wanted, replaces));
      const claims = reach.beyondService === undefined && claimsOf(committed, wanted);
      return { ...reach, ...(claims && { claims }) };
    },
  ),
});

/** Checks the digest, because the object could be replaced between this check and its delivery. */
export async function openVerified(clients: Clients, bucket: string, digest: string): Promise<string> {
  const text = await openBundle(clients, bucket, digest, Context.current().cancellationSignal);
  if (text !== undefined && hash('sha256', text) === digest) return text;
  throw new ZonewrightError(
    'InvalidInput',
    `Cannot read the manifests "${bundleKey(digest)}": they are missing or altered; apply their file again`,
  );
}

/** True if the bundle has a receipt for the zone, or one of the release's services has run it there. */
async function isMeantForZone(
  { s3 }: Clients,
  bucket: string,
  { zone, services, bundle }: BundleInZone,
  text: string,
): Promise<boolean> {
  const signal = Context.current().cancellationSignal;
  if (await readObject(s3, { bucket, key: bundleReceiptKey(zone, text) }, signal)) return true;
  const { recorded, zoneCreatedAt } = await readActiveZoneState(s3, { bucket, zone }, signal);
  for (const [service, record] of Object.entries(recorded).filter(([name]) => services.includes(name))) {
    const { stored } = await readServiceRevisions(s3, { bucket, key: revisionsKey(zone, service) }, signal);
    const versions = [record, record.committed, ...currentRevisions(zoneCreatedAt, stored)];
    if (versions.some((version) => version?.spec.from?.bundle === bundle)) return true;
  }
  return false;
}

/** In a URL, the names `.` and `..` would address the collection or the namespace. */
const objectName = z.string().regex(/[^.]/);

const objectsSchema = z.array(
  z.object({
    namespace: z.string(),
    content: z.object({ apiVersion: z.string(), kind: z.string(), metadata: z.object({ name: objectName }) }),
  }),
);

/** Returns `undefined` for a malformed bundle. The parser's error is dropped, because it can quote a Secret. */
function unpack(text: string): BundledObject[] | undefined {
  try {
    const packed = Buffer.from((JSON.parse(text) as PackedBundle).packed, 'base64');
    const objects: unknown = JSON.parse(
      gunzipSync(packed, { maxOutputLength: 8 * MAX_BUNDLE_BYTES }).toString(),
    );
    return objectsSchema.safeParse(objects).success ? (objects as BundledObject[]) : undefined;
  } catch {
    return undefined;
  }
}
