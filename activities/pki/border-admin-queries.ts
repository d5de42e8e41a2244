/** Issues the short-lived `cluster-admin` certificates with which the borders of a hardened zone run some activities. */
import { Context } from '@temporalio/activity';
import { rbacGroupForAccessLevel } from '../../domain/access.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { readObject } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import { loadCaKeyPair } from './authority-store.ts';
import { deriveSerial } from './authority.ts';
import { backdatedNotBefore } from './certificate.ts';
import { machineStoreKeys } from './machine-document.ts';
import { signCsr } from './sign-request.ts';

type Store = Pick<WorkerAwsClients, 's3' | 'kms'>;

const LIFETIME_MS = HOUR;

export const borderAdminQueries = (clients: Store, { bucket }: { readonly bucket: string }) => ({
  /**
   * Returns a certificate for each border of the zone. Any client of Temporal can send this task, so it takes no public
   * key: it certifies only the keys that the zone's borders have put in their own folders of the zone store.
   */
  'border.grantAdmin': asActivity(
    'sign admin certificates for the borders',
    ({ zone }: { readonly zone: string }) => {
      const { info, cancellationSignal } = Context.current();
      const issuedAt = new Date(info.currentAttemptScheduledTimestampMs);
      return signBorderAdminCertificates(clients, { bucket, zone }, issuedAt, cancellationSignal);
    },
  ),
});

export async function signBorderAdminCertificates(
  clients: Store,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  issuedAt: Date,
  signal: AbortSignal,
): Promise<string[]> {
  const { manifest } = await readManifestOrThrow(clients.s3, { bucket, key: manifestKey(zone) }, signal);
  const borders = manifest.made
    // An entry gets its `ref` after the signer has verified the machine's identity.
    .filter(({ kind, ref }) => kind === 'machine-certificates' && ref !== undefined)
    .map(({ step, plan }) =>
      parseStoredDocument(machineCertificates.plan, plan, `the plan of step "${step}"`),
    )
    .filter(({ role }) => role === 'border');
  const notBefore = backdatedNotBefore(issuedAt);
  const certificates: string[] = [];
  for (const border of borders) {
    const key = machineStoreKeys(border).request('operator');
    const request = await readObject(clients.s3, { bucket, key }, signal, 16_384);
    // The border is being removed.
    if (request === undefined) continue;
    const location = { bucket, prefix: border.authorities, profile: 'kubernetes' };
    const authority = await loadCaKeyPair(clients, location, signal);
    const profile = {
      id: 'operator',
      commonName: `zonewright:border-admin:${border.instanceId}`,
      organization: rbacGroupForAccessLevel('cluster-admin'),
      dnsNames: [],
      ipAddresses: [],
      usages: ['client'],
      lifetimeDays: (issuedAt.getTime() + LIFETIME_MS - notBefore.getTime()) / DAY,
    } as const;
    const serial = deriveSerial(zone, profile.commonName, issuedAt.toISOString());
    certificates.push(signCsr({ csrPem: request.text, profile, authority, notBefore, serial }));
  }
  return certificates;
}
