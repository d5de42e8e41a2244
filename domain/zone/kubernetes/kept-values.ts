/**
 * Values that a chart generates once, and then reads back from its Secrets with Helm's `lookup`. The client cannot read
 * the cluster, so it renders the chart with new values and lists them. The border replaces each by the cluster's value.
 */
import type { KubernetesObject } from './initial-resources.ts';
import { isKubernetesSecret } from './resource-secrets.ts';

export interface SecretValue {
  readonly namespace: string;
  readonly name: string;
  readonly key: string;
  /** In Base64, as in a Secret's `data`. */
  readonly value: string;
}

export interface KeptValue extends SecretValue {
  /** Set for a certificate and its key. One may have signed another, so they are kept either all or not at all. */
  readonly isCertificate?: true;
}

/** Follows the objects in an entry's encrypted list. */
export interface KeptValues {
  readonly keptValues: readonly KeptValue[];
}

/** A shorter value could occur in another text by chance, so it is replaced only under its own key. */
const MIN_DISTINCT_LENGTH = 8;

const toBytes = (text: string): string =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
const toText = (bytes: string): string =>
  new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));

/** Returns no bytes for invalid Base64, which the API server refuses later. */
export function decodeValue(base64: string): string {
  try {
    return atob(base64);
  } catch {
    return '';
  }
}

const textsIn = (map: unknown): [key: string, text: string][] =>
  Object.entries(map ?? {}).filter((entry): entry is [string, string] => typeof entry[1] === 'string');

/** @param fallback the namespace of objects that set none */
export function secretValuesOf(objects: readonly KubernetesObject[], fallback: string): SecretValue[] {
  return objects.filter(isKubernetesSecret).flatMap(({ metadata, data, stringData }) => {
    const { name, namespace = fallback } = metadata;
    const encoded = textsIn(stringData).map(([key, text]) => [key, btoa(toBytes(text))] as const);
    return [...new Map([...textsIn(data), ...encoded])].map(([key, value]) => ({
      namespace,
      name,
      key,
      value,
    }));
  });
}

export const isSameSecret = (a: Omit<SecretValue, 'key' | 'value'>, b: SecretValue): boolean =>
  a.namespace === b.namespace && a.name === b.name;

export const valueUnderSameKey = (one: SecretValue, all: readonly SecretValue[]): string | undefined =>
  all.find((other) => isSameSecret(one, other) && one.key === other.key)?.value;

/** A value that the chart has rendered, and the Base64 value that takes its place. */
export type ValueReplacement = readonly [rendered: SecretValue, wanted: string];

/** Pairs each kept value with the value that the cluster has under its key. A value that the cluster lacks stays new. */
export function replacementsFor(
  kept: readonly KeptValue[],
  live: readonly SecretValue[],
): ValueReplacement[] {
  // A certificate that an earlier stage has written is new too.
  const renewsCertificates = kept.some(
    (one) => one.isCertificate && (valueUnderSameKey(one, live) ?? one.value) === one.value,
  );
  return kept.flatMap((one): ValueReplacement[] => {
    const wanted = one.isCertificate && renewsCertificates ? undefined : valueUnderSameKey(one, live);
    return wanted === undefined ? [] : [[one, wanted]];
  });
}

/** Replaces values in a text, both as they are and in Base64. The first replacement of a value wins. */
function replaceIn(
  text: string,
  replacements: readonly ValueReplacement[],
  decode: (base64: string) => string,
): string {
  return replacements
    .filter(([{ value }]) => decodeValue(value).length >= MIN_DISTINCT_LENGTH)
    .reduce(
      (result, [{ value }, wanted]) =>
        result.replaceAll(value, () => wanted).replaceAll(decode(value), () => decode(wanted)),
      text,
    );
}

/** True if a Secret's value has another value inside it, as a database's URL has the password. */
export const containsValue = (outer: SecretValue, inner: SecretValue): boolean =>
  outer.value !== inner.value &&
  replaceIn(decodeValue(outer.value), [[inner, '']], decodeValue) !== decodeValue(outer.value);

function replaceInFields(value: unknown, replacements: readonly ValueReplacement[]): unknown {
  if (typeof value === 'string')
    return replaceIn(value, replacements, (base64) => toText(decodeValue(base64)));
  if (Array.isArray(value)) return value.map((item) => replaceInFields(item, replacements));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, replaceInFields(item, replacements)]),
  );
}

/** Replaces the values wherever the object has them. @param namespace the default for an object that sets none */
export function withReplacedValues(
  object: KubernetesObject,
  namespace: string,
  replacements: readonly ValueReplacement[],
): KubernetesObject {
  if (replacements.length === 0) return object;
  if (!isKubernetesSecret(object)) return replaceInFields(object, replacements) as KubernetesObject;
  const { data: _data, stringData: _stringData, ...rest } = object;
  const data = secretValuesOf([object], namespace).map((one) => {
    const bytes = decodeValue(one.value);
    const replaced = replaceIn(bytes, replacements, decodeValue);
    const own = replacements.find(([rendered]) => valueUnderSameKey(one, [rendered]) === one.value);
    return [one.key, replaced === bytes ? (own?.[1] ?? one.value) : btoa(replaced)] as const;
  });
  return { ...(replaceInFields(rest, replacements) as KubernetesObject), data: Object.fromEntries(data) };
}
