import type { S3Client } from '@aws-sdk/client-s3';
import { NotYet } from '../../domain/errors.ts';
import type { machineKeys } from '../../domain/machine-config.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { readObject, versionsBelow, type StoredObject } from './objects.ts';

/** What a machine that joins has put into its prefix to be signed. */
export interface MachineRequest {
  readonly profile: CertificateProfile;
  readonly csr: StoredObject;
}

interface Machine {
  readonly bucket: string;
  readonly instanceId: string;
  readonly keys: ReturnType<typeof machineKeys>;
}

/**
 * @param more what the machine may ask for and need not
 * @throws {NotYet} naming the requests that the machine has not put yet
 */
export async function readRequests(
  s3: S3Client,
  { bucket, instanceId, keys }: Machine,
  profiles: readonly CertificateProfile[],
  { pollMs, signal }: { readonly pollMs: number; readonly signal: AbortSignal },
  more: readonly CertificateProfile[] = [],
): Promise<MachineRequest[]> {
  // One call says what is there; a machine that boots is asked for many times.
  const versions = await versionsBelow(s3, bucket, `${keys.prefix}csr/`, signal);
  const there = new Set(versions.map(({ key }) => key));
  const missing = profiles.filter(({ id }) => !there.has(keys.request(id))).map(({ id }) => id);
  const notYet = (ids: readonly string[]) =>
    new NotYet(`waiting for the signing requests ${ids.join(', ')} of instance "${instanceId}"`, pollMs, {
      missing: ids,
    });
  if (missing.length > 0) throw notYet(missing);
  const read = await Promise.all(
    [...profiles, ...more].map(async (profile) => {
      const key = keys.request(profile.id);
      const csr = there.has(key) ? await readObject(s3, { bucket, key }, signal, 16_384) : undefined;
      if (csr === undefined && !more.includes(profile)) throw notYet([profile.id]);
      return csr ? [{ profile, csr }] : [];
    }),
  );
  return read.flat();
}
