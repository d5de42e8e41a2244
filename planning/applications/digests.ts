import { createHmac, hash } from 'node:crypto';
import { mapData, placeholderOf } from '../../domain/applications/charts.ts';
import { CONCEALED_ANNOTATION, concealedPathsOf, isSensitive } from '../../domain/applications/concealed.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import type { PodTemplate } from '../../domain/services/spec/deployment.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';

/** Digests of Secrets are made with a random key, so that they cannot confirm a guessed password. */
export class Digests {
  readonly #key: string | undefined;
  readonly #isChart: boolean;

  /** @param key `undefined` if the manifests have no Secrets, or are only being validated */
  constructor(key: string | undefined, isChart = false) {
    this.#key = key;
    this.#isChart = isChart;
  }

  keyed(value: unknown): string {
    return createHmac('sha256', this.#key ?? '')
      .update(stringifyExactJson(value))
      .digest('hex');
  }

  salt(value: unknown): string | undefined {
    return this.#key && this.keyed(value);
  }

  of(object: KubernetesObject): string {
    const text = stringifyExactJson(object);
    // A workload may have the checksum of a Secret.
    return (
      isSensitive(object) || /checksum/i.test(text)
        ? this.keyed(this.#comparable(object))
        : hash('sha256', text)
    ).slice(0, 12);
  }

  /** Each version of the pods reads a separate copy, so a new configuration never reaches the old pods. */
  copyOf(original: KubernetesObject): KubernetesObject {
    const { apiVersion, kind, metadata, type, data, binaryData } = original;
    const content = { apiVersion, kind, type, data, binaryData };
    const digest = isSensitive(original)
      ? this.keyed(this.#comparable(content))
      : hash('sha256', stringifyExactJson(content));
    const paths = concealedPathsOf(original).join('\n');
    const marks = paths !== '' && { annotations: { [CONCEALED_ANNOTATION]: paths } };
    return {
      ...content,
      metadata: { name: `${metadata.name.slice(0, 240)}-${digest.slice(0, 10)}`, ...marks },
    };
  }

  /** A chart's Secret has the same digest whether it was rendered with the cluster's values or with their placeholders. */
  #comparable<T extends Pick<KubernetesObject, 'kind'>>(object: T): object {
    return this.#isChart && object.kind === 'Secret' ? mapData(object, placeholderOf) : object;
  }

  /** Charts annotate pods with the plain hash of a Secret. */
  withKeyedChecksums(metadata: PodTemplate['metadata']): PodTemplate['metadata'] {
    if (this.#key === undefined || metadata.annotations === undefined) return metadata;
    const entries = Object.entries(metadata.annotations).map(([key, value]): [string, string] => [
      key,
      /checksum/i.test(key) ? this.keyed(value) : value,
    ]);
    return { ...metadata, annotations: Object.fromEntries(entries) };
  }
}
