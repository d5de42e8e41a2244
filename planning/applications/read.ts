/** Reads the Kubernetes manifests of an application. */
import type { z } from 'zod';
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { ObjectWithOrigin } from '../kubernetes-manifests/files.ts';
import { decodeKubernetesManifest, parseKubernetesManifests } from '../kubernetes-manifests/text.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { parse } from '../../domain/input/parse.ts';
import { printable } from '../../domain/text/printable.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { isRecord } from '../../domain/unknown-values.ts';

export interface ManifestObject extends ObjectWithOrigin {
  readonly namespace: string;
}

/** Tells Kubernetes manifests from a services file, in which no service can be named `apiVersion`. */
export function holdsKubernetesObjects(bytes: Uint8Array): boolean {
  const text = decodeKubernetesManifest(bytes);
  if (/^["']?apiVersion["']?\s*:/m.test(text)) return true;
  if (!/apiVersion["']?\s*:/.test(text)) return false;
  try {
    return parseKubernetesManifests(text, '').some(({ value }) => isRecord(value) && 'apiVersion' in value);
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    // Either reader reports the syntax error, so a guess is enough.
    return [/^\s*\{/, /"kind"\s*:/, /"metadata"\s*:\s*\{/].every((part) => part.test(text));
  }
}

export const isDeployment = ({ object }: ObjectWithOrigin): boolean =>
  object.kind === 'Deployment' && object.apiVersion === 'apps/v1';

export const labelOf = ({ object, origin }: ObjectWithOrigin): string =>
  printable(`${origin} (${object.kind} ${object.metadata.name})`);

export const refusal = (
  one: ObjectWithOrigin,
  path: string,
  value: unknown,
  expected: string,
): InvalidInput => new InvalidInput('the manifests', [{ path: `${labelOf(one)}: ${path}`, value, expected }]);

/** Validates an object, or a part of it. Each issue names the object. */
export function parseIn<S extends z.ZodType>(
  one: ObjectWithOrigin,
  schema: S,
  value: unknown = one.object,
): z.output<S> {
  return withIssuesIn(labelOf(one), () => parse(schema, value, 'the manifests'));
}

/** Puts `place` before the path of each issue that `read` reports. */
export function withIssuesIn<T>(place: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof InvalidInput)) throw cause;
    throw new InvalidInput(
      cause.what,
      cause.issues.map((issue) => ({ ...issue, path: `${place}: ${issue.path}` })),
      { cause },
    );
  }
}

/** The objects to apply. @param defaultNamespace for objects that specify no namespace */
export function applicationObjects(
  found: readonly ObjectWithOrigin[],
  defaultNamespace: string,
): ManifestObject[] {
  const byKey = new Map<string, ManifestObject>();
  for (const one of found.filter(isInstalled)) {
    const {
      apiVersion,
      kind,
      metadata: { name, namespace = defaultNamespace },
    } = one.object;
    const key = objectKey({ apiVersion, kind, name, namespace });
    const twin = byKey.get(key);
    if (twin && stringifyExactJson(twin.object) !== stringifyExactJson(withData(one)))
      throw refusal(one, 'metadata.name', name, `an object that ${twin.origin} does not define too`);
    byKey.set(key, { ...one, namespace, object: withData(one) });
  }
  return [...byKey.values()];
}

/** `helm template` also prints tests, and hooks that are meant to run only when the chart is deleted. */
function isInstalled(one: ObjectWithOrigin): boolean {
  const hook = mapAt(one.object, 'metadata.annotations')['helm.sh/hook'];
  if (typeof hook !== 'string' || /install|upgrade|rollback/.test(hook)) return true;
  printWarning(`note: ${labelOf(one)} is left out, because it is a Helm hook for "${hook}"`);
  return false;
}

/** Merges a Secret's `stringData` into `data`, because server-side apply would never remove such a key. */
export function withData(one: ObjectWithOrigin): KubernetesObject {
  const { stringData, ...object } = one.object;
  if (object.kind !== 'Secret' || !isRecord(stringData)) return one.object;
  const encoded = Object.entries(stringData).map(([key, value]): [string, string] => {
    if (typeof value === 'string') return [key, Buffer.from(value).toString('base64')];
    throw refusal(one, `stringData.${key}`, `a value of type ${typeof value}`, 'text in quotes');
  });
  return { ...object, data: { ...mapAt(object, 'data'), ...Object.fromEntries(encoded) } };
}
