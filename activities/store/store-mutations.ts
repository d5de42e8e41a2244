import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { operationFolder, pageKey, type PageName } from '../../domain/store/operation-text.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { machineFolders } from '../../domain/zone/operations/destroy.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { resourceSecretsFolder } from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mayChange } from '../cloud/mutation-guard.ts';
import { mustReadManifest } from '../cloud/store/manifests.ts';
import { emptyFolders, putObject, putOnce } from '../cloud/store/objects.ts';
import { mustReadPages, planStore } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface Purge {
  readonly zone: string;
  /** Below `machines/`, and of roles that the zone's manifest lists. */
  readonly prefixes: readonly string[];
}

export interface PageWrite extends PageName {
  readonly text: string;
}

export interface RecordWrite {
  readonly operation: string;
  readonly content: object;
  /** Pages of the text `steps` that were written before and belong into it; absent where `content` has them. */
  readonly stepPages?: number;
  /** Which record of the operation; the first free one without it. */
  readonly number?: number;
}

/** What operations leave in the zone store, and what they clear away there. */
export const storeMutations = (
  { s3 }: Pick<Clients, 's3'>,
  { bucket: zoneStore }: Pick<ActivitySettings, 'bucket'>,
  texts = planStore(s3, zoneStore),
) => ({
  /** Deletes every version of everything that machines of a zone wrote about themselves; of a zone that is being destroyed, also its sealed initial Secrets. */
  'store.purge': asActivity('empty folders of the zone store', async ({ zone, prefixes }: Purge) => {
    const signal = Context.current().cancellationSignal;
    const name = { bucket: zoneStore, key: manifestKey(zone) };
    await mayChange('DeleteObject', name.key);
    const { manifest } = await mustReadManifest(s3, name, signal);
    const folders = machineFolders(zone, manifest.made);
    const others = prefixes.filter((prefix) => !folders.some((folder) => prefix.startsWith(folder)));
    if (others.length > 0)
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot empty ${others.map((prefix) => `"${prefix}"`).join(', ')}: expected folders of machines of zone "${zone}"`,
      );
    if (manifest.state === 'destroying')
      await emptyFolders(s3, zoneStore, [resourceSecretsFolder(zone)], signal);
    return { deleted: await emptyFolders(s3, zoneStore, prefixes, signal) };
  }),

  /** A text that is too long for one payload is written page by page; written again, it is the later one. */
  'page.write': asActivity('write a page', async ({ text, ...page }: PageWrite) => {
    const name = { bucket: zoneStore, key: pageKey(page) };
    const signal = Context.current().cancellationSignal;
    await putObject(s3, name, text, undefined, { signal, metadata: FORMAT_METADATA });
  }),

  /** Written once: a second record of an operation has the next number. */
  'record.write': asActivity('write the record', async (record: RecordWrite) => {
    const { operation, number, stepPages = 0 } = record;
    const { cancellationSignal } = Context.current();
    const text = { operation, of: 'steps' };
    const steps =
      stepPages === 0
        ? {}
        : { steps: JSON.parse(await mustReadPages(texts, text, stepPages, cancellationSignal)) as unknown };
    const content = { ...record.content, ...steps };
    for (let n = number ?? 1; ; n++) {
      const name = { bucket: zoneStore, key: `${operationFolder(operation)}${n}.json` };
      try {
        await putOnce(s3, name, content, FORMAT_METADATA);
        return { key: name.key };
      } catch (error) {
        const taken = error instanceof ZonewrightError && error.type === 'Conflict';
        if (!taken || number !== undefined) throw error;
      }
    }
  }),
});
