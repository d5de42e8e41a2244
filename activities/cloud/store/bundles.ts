import { parse } from '../../../domain/input/parse.ts';
import { serviceObjectsSchema } from '../../../domain/resources/service-objects.ts';
import { bundleKey, MAX_BUNDLE_BYTES } from '../../../domain/services/spec/deployment.ts';
import type { WorkerAwsClients } from '../aws/clients.ts';
import { parseObjectJson, readObject } from './objects.ts';
import { decryptWithKmsDataKey } from './sealing.ts';

/** Decrypts the sealed manifests of a service. Returns `undefined` if the zone store lacks them. */
export async function openBundle(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  digest: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const name = { bucket, key: bundleKey(parse(serviceObjectsSchema.shape.bundle, digest, 'the bundle')) };
  const stored = await readObject(s3, name, signal, 2 * MAX_BUNDLE_BYTES);
  return (
    stored && decryptWithKmsDataKey(kms, parseObjectJson(stored.text, name), `${bucket}/${name.key}`, signal)
  );
}
