import { Context } from '@temporalio/activity';
import { FAILURES, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { authority } from '../../domain/resources/authority.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { asActivity } from '../runtime/failures.ts';
import { loadCaKeyPair } from './authority-store.ts';
import { parseCertificate } from './certificate.ts';

type Clients = Pick<WorkerAwsClients, 's3' | 'kms'>;

export const keyQueries = (clients: Clients, { bucket }: { readonly bucket: string }) => ({
  /** Decrypts each of the zone's CAs and keys, and returns nothing. Fails with `GateFailed` if one cannot be used. */
  'keys.ready': asActivity("open the zone's keys", async ({ zone }: { readonly zone: string }) => {
    const signal = Context.current().cancellationSignal;
    const { manifest } = await readManifestOrThrow(clients.s3, { bucket, key: manifestKey(zone) }, signal);
    for (const entry of manifest.made.filter(({ kind, ref }) => kind === 'authority' && ref !== undefined)) {
      const problem = await keyProblem(clients, entry, signal);
      if (problem !== undefined)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot use key "${entry.step}" of zone "${zone}", which new machines need: ${problem}`,
        );
    }
  }),
});

/** Returns why a key cannot be used. Errors that a retry might fix are thrown. */
async function keyProblem(
  clients: Clients,
  { step, plan, ref }: ManifestEntry,
  signal: AbortSignal,
): Promise<string | undefined> {
  const location = parseStoredDocument(authority.plan, plan, `the plan of step "${step}"`);
  try {
    const { trusted } = await loadCaKeyPair(clients, location, signal);
    // A rotation records a key only after it has become active.
    return trusted.some((pem) => parseCertificate(pem).fingerprint === ref?.['fingerprint'])
      ? undefined
      : 'it is not the one that the manifest records';
  } catch (error) {
    const known = fromCloudError('open a key', error);
    if (known !== undefined && FAILURES[known.type].retryable) throw error;
    return reasonOf(error);
  }
}
