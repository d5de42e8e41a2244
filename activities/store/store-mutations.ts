import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { operationFolder, storeKeyOfTextPage, type TextPageId } from '../../domain/store/operation-text.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { storePrefixesWrittenByMachines } from '../../domain/plans/zone/destroy.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { resourceSecretsFolder } from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { assertFencingTokenIsCurrent, createFencingTokenReader } from '../cloud/fences.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { deletePrefixes, putObject, putS3DocumentIfAbsent } from '../cloud/store/objects.ts';
import { indexOperationRecord } from '../cloud/store/operation-index.ts';
import { readAllTextPagesOrThrow, planStore } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface PurgeMachineFoldersInput {
  readonly zone: string;
  /** Prefixes under `machines/`. Each must belong to an IAM role in the zone manifest. */
  readonly prefixes: readonly string[];
}

export interface WriteTextPageInput extends TextPageId {
  readonly text: string;
}

export interface WriteOperationRecordInput {
  readonly operation: string;
  readonly content: object;
  /** If the operation's steps were stored separately in S3, the number of pages to read and merge into the record. */
  readonly stepPages?: number;
  /** Number of the record within the operation. Default: the first unused number. */
  readonly number?: number;
  /** The operation's fencing token. If it is outdated, the operation may only write its first record. */
  readonly fence?: Fence;
}

/** Activities that write operation data to the zone store and delete machine data from it. */
export const storeMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket: zoneStore }: Pick<ActivitySettings, 'bucket'>,
  texts = planStore(s3, zoneStore),
) => ({
  /**
   * Deletes all versions of the objects that a zone's machines wrote under the given prefixes.
   * If the zone is being destroyed, also deletes the encrypted Secrets of its resources. An update of the
   * resources may name their folder too.
   */
  'store.purge': asActivity(
    'delete the contents of folders in the zone store',
    async ({ zone, prefixes }: PurgeMachineFoldersInput) => {
      const signal = Context.current().cancellationSignal;
      const name = { bucket: zoneStore, key: manifestKey(zone) };
      await assertMayMutate('DeleteObject', name.key);
      const { manifest } = await readManifestOrThrow(s3, name, signal);
      const folders = [
        ...storePrefixesWrittenByMachines(zone, manifest.made),
        ...(manifest.settingsUpdate?.resources ? [resourceSecretsFolder(zone)] : []),
      ];
      const others = prefixes.filter((prefix) => !folders.some((folder) => prefix.startsWith(folder)));
      if (others.length > 0)
        throw new ZonewrightError(
          'InvalidInput',
          `Cannot empty ${others.map((prefix) => `"${prefix}"`).join(', ')}: expected machine folders of zone "${zone}"`,
        );
      if (manifest.state === 'destroying')
        await deletePrefixes(s3, zoneStore, [resourceSecretsFolder(zone)], signal);
      return { deleted: await deletePrefixes(s3, zoneStore, prefixes, signal) };
    },
  ),

  /** Stores one page of a text that is too large for a Temporal payload. Overwrites an existing page. */
  'page.write': asActivity('store operation data', async ({ text, ...page }: WriteTextPageInput) => {
    const name = { bucket: zoneStore, key: storeKeyOfTextPage(page) };
    const signal = Context.current().cancellationSignal;
    await putObject(s3, name, text, undefined, { signal, metadata: FORMAT_METADATA });
  }),

  /**
   * Writes an operation's record. Records are immutable, so a second, different record gets the next number. Readers take
   * the latest, so an operation that a restored Temporal database has revived must not add a record.
   */
  'record.write': asActivity('write the operation record', async (record: WriteOperationRecordInput) => {
    const { operation, number, fence, stepPages = 0 } = record;
    const { cancellationSignal } = Context.current();
    const text = { operation, of: 'steps' };
    const steps =
      stepPages === 0
        ? {}
        : {
            steps: JSON.parse(
              await readAllTextPagesOrThrow(texts, text, stepPages, cancellationSignal),
            ) as unknown,
          };
    const content = { ...record.content, ...steps };
    for (let n = number ?? 1; ; n++) {
      const name = { bucket: zoneStore, key: `${operationFolder(operation)}${n}.json` };
      try {
        await putS3DocumentIfAbsent(s3, name, content, FORMAT_METADATA);
      } catch (error) {
        const taken = error instanceof ZonewrightError && error.type === 'Conflict';
        if (!taken || number !== undefined) throw error;
        const readFence = createFencingTokenReader(s3, zoneStore);
        await assertFencingTokenIsCurrent(readFence, fence, 'write another record', cancellationSignal);
        continue;
      }
      const { endedAt = Date.now() } = record.content as { readonly endedAt?: string };
      const entry = { operation, number: n, endedAt: new Date(endedAt) };
      await indexOperationRecord(s3, zoneStore, entry, cancellationSignal);
      return { key: name.key };
    }
  }),
});
