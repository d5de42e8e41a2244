import { randomBytes } from 'node:crypto';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readObjectText, writeHashedObject, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { bundleKey, BUNDLES_FOLDER, objectKey } from '../../domain/services/spec/deployment.ts';
import { isCreateOnly, isReleaseSecret } from '../../domain/applications/charts.ts';
import { sealText } from '../secrets/resource-secrets.ts';
import { labelOf, type ManifestObject } from './read.ts';
import { objectRefOf } from '../../domain/zone/kubernetes/initial-resources.ts';
import { bundleReceiptKey } from '../../connections/state/bundle-receipts.ts';

/** Holds the contents of services' Kubernetes manifests from when they are read until a plan or an operation needs them. */
export class PendingBundles {
  /** The context is loaded on first use, so that a bad file is reported even if no context exists. */
  readonly #sources: { readonly context: ZonewrightContext };
  readonly #texts = new Map<string, string>();
  readonly #objects = new Set<readonly ManifestObject[]>();

  constructor(sources: { readonly context: ZonewrightContext }) {
    this.#sources = sources;
  }

  /** The zone store's random key for the digests of Secrets, created on first use. If it is lost, services roll once. */
  digestKey(): Promise<string> {
    const name = { bucket: this.#sources.context.store.bucket, key: `${BUNDLES_FOLDER}digest-key` };
    return withAws(this.#sources.context, async (aws) => {
      for (;;) {
        const key = await readObjectText(aws, name.bucket, name.key);
        if (key !== undefined) return key;
        await writeTextIfUnchanged(aws, name, JSON.stringify(randomBytes(32).toString('hex')), undefined);
      }
    });
  }

  add(digest: string, text: string, objects: readonly ManifestObject[]): void {
    this.#texts.set(digest, text);
    this.#objects.add(objects);
  }

  /** True if the objects were rendered from a chart. */
  get holdsChart(): boolean {
    return [...this.#objects].flat().some(({ object }) => isReleaseSecret(object));
  }

  /** Names the file, the line and the object. @param key an `objectKey` */
  originOf(key: string): string | undefined {
    const found = this.#find(key);
    return found && labelOf(found);
  }

  /** False for the objects in a chart's `crds/`, which any number of charts can have. @param key an `objectKey` */
  ownsObject(key: string): boolean {
    const found = this.#find(key);
    return found !== undefined && !isCreateOnly(found.object);
  }

  #find(key: string): ManifestObject | undefined {
    return [...this.#objects]
      .flat()
      .find(({ object, namespace }) => objectKey({ ...objectRefOf(object, namespace), namespace }) === key);
  }

  /** Uploads each bundle once, with its receipt for the zone. */
  async upload(zone: string): Promise<void> {
    for (const [digest, text] of this.#texts) {
      const { context } = this.#sources;
      const { bucket } = context.store;
      const key = bundleKey(digest);
      await withAws(context, async (aws) => {
        await writeHashedObject(aws, bucket, key, await sealText(aws, text, `${bucket}/${key}`));
        await writeHashedObject(aws, bucket, bundleReceiptKey(zone, text), '{}');
      });
      this.#texts.delete(digest);
    }
  }
}
