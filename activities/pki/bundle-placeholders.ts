/** Completes the bundle of a user who may not read Secrets, with the values of the application's committed bundle. */
import { hash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { Context } from '@temporalio/activity';
import { bundleReceiptKey } from '../../connections/state/bundle-receipts.ts';
import { packObjects } from '../../connections/state/packed-objects.ts';
import type { BundledObject, PackedBundle } from '../../domain/applications/bundle.ts';
import { mapData, placeholderOf, PLACEHOLDERS } from '../../domain/applications/charts.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { parseExactJson } from '../../domain/input/exact-json.ts';
import { bundleKey, MAX_BUNDLE_BYTES } from '../../domain/services/spec/deployment.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { decodeValue, secretValuesOf } from '../../domain/zone/kubernetes/kept-values.ts';
import { isKubernetesSecret } from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { encryptWithKmsDataKey } from '../cloud/store/sealing.ts';
import { openVerified } from './bundle-queries.ts';

export interface Completion {
  readonly zone: string;
  /** The digest of the bundle that has placeholders. */
  readonly draft: string;
  readonly committed: string;
}

/** Stores the complete bundle, and returns its digest. Rollbacks and other zones then need no placeholder. */
export async function completeBundle(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  { zone, draft, committed }: Completion,
): Promise<string> {
  const { s3, kms } = clients;
  const signal = Context.current().cancellationSignal;
  const written = await openVerified(clients, bucket, draft);
  if (!(await readObject(s3, { bucket, key: bundleReceiptKey(zone, written) }, signal)))
    throw new ZonewrightError(
      'Declined',
      `Cannot use the manifests ${draft.slice(0, 12)} in ${zone}: they were not uploaded for this zone`,
    );
  const sources = unpack(await openVerified(clients, bucket, committed));
  const objects = unpack(written).map((one) => withValues(one, sources));
  const packed = packObjects(objects);
  const text = JSON.stringify({ packed, salt: draft } satisfies PackedBundle);
  const digest = hash('sha256', text);
  const sealed = await encryptWithKmsDataKey(kms, text, `${bucket}/${bundleKey(digest)}`, signal);
  const options = { signal, metadata: FORMAT_METADATA };
  await putObject(s3, { bucket, key: bundleKey(digest) }, JSON.stringify(sealed), undefined, options);
  await putObject(s3, { bucket, key: bundleReceiptKey(zone, text) }, '{}', undefined, options);
  return digest;
}

/** Drops the parser's error, which can quote a Secret. */
function unpack(text: string): BundledObject[] {
  try {
    const packed = Buffer.from((JSON.parse(text) as PackedBundle).packed, 'base64');
    const json = gunzipSync(packed, { maxOutputLength: 8 * MAX_BUNDLE_BYTES }).toString();
    return parseExactJson(json) as BundledObject[];
  } catch {
    throw new ZonewrightError('InvalidInput', 'Cannot read the manifests: they are malformed');
  }
}

/** A value goes only into the data of a Secret in its own namespace, which no plan shows. */
function withValues(one: BundledObject, sources: readonly BundledObject[]): BundledObject {
  const { content, namespace } = one;
  if (!isKubernetesSecret(content) || content['data'] === undefined) return one;
  const neighbours = sources.filter((other) => other.namespace === namespace).map((other) => other.content);
  const valueOf = (placeholder: string): string => {
    const found = secretValuesOf(neighbours, namespace).find(
      ({ value }) => decodeValue(placeholderOf(value)) === placeholder,
    );
    if (found && (content.metadata.namespace ?? namespace) === namespace) return decodeValue(found.value);
    throw new ZonewrightError(
      'Declined',
      `Cannot keep a value in Secret "${content.metadata.name}": the application's last release did not write that value. An administrator must apply the chart`,
    );
  };
  const filled = mapData(content, (value) => {
    const bytes = decodeValue(value);
    return bytes.search(PLACEHOLDERS) < 0 ? value : btoa(bytes.replace(PLACEHOLDERS, valueOf));
  });
  return { ...one, content: filled };
}
