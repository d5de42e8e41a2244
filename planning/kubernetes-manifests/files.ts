/** Finds the Kubernetes objects in files, folders and URLs, as `kubectl apply -f` does. */
import { glob, readdir, readFile, stat } from 'node:fs/promises';
import { basename, join, relative, resolve } from 'node:path';
import { validateAll } from '../input/validate-all.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  MAX_RENDERED_RESOURCES_BYTES,
  kubernetesObjectSchema,
  type KubernetesObject,
} from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  decodeKubernetesManifest,
  parseKubernetesManifests,
  type KubernetesManifestDocument,
} from './text.ts';
import { readPastLimit } from '../input/yaml-file.ts';
import { isRecord } from '../../domain/unknown-values.ts';

export interface ObjectWithOrigin extends Pick<KubernetesManifestDocument, 'anchorKeys'> {
  readonly object: KubernetesObject;
  /** Where the object is defined, for error messages, e.g. `roles.yaml, line 12, item 2`. */
  readonly origin: string;
}

/**
 * Reads the Kubernetes objects in a file, folder, glob or URL.
 *
 * @param folder the folder of the zone file
 * @throws {InvalidInput} naming each file and object that cannot be read
 */
export async function readKubernetesManifests(path: string, folder: string): Promise<ObjectWithOrigin[]> {
  const isUrl = /^https?:\/\//.test(path);
  const files = isUrl ? [path] : await filesAt(path, folder);
  const reads = files.map((file) => async () => {
    const name = isUrl ? file : relative(folder, file);
    const bytes = await (isUrl ? download(file) : readBytes(file)).catch((cause: Error) => {
      const expected = `a Kubernetes manifest that can be read: ${cause.message}`;
      throw new InvalidInput(name, [{ path: 'path', value: name, expected }], { cause });
    });
    return kubernetesObjectsIn(bytes, name);
  });
  const kustomization = files.find((file) => /^kustomization\.ya?ml$/.test(basename(file)));
  if (kustomization === undefined) return (await validateAll(path, reads)).flat();
  const expected =
    'plain manifests, not a kustomization: write the output of "kubectl kustomize" to a file, and name that file';
  throw new InvalidInput(path, [{ path: 'path', value: relative(folder, kustomization), expected }]);
}

/** @param name the file's name, for error messages */
export function kubernetesObjectsIn(bytes: Uint8Array, name: string): ObjectWithOrigin[] {
  if (bytes.length > MAX_RENDERED_RESOURCES_BYTES) {
    const expected = `a Kubernetes manifest that can be read: ${TOO_LARGE}`;
    throw new InvalidInput(name, [{ path: 'file', value: name, expected }]);
  }
  const documents = parseKubernetesManifests(withoutPullMessages(decodeKubernetesManifest(bytes)), name);
  return extractKubernetesObjects(
    documents.map(({ value, line, ...rest }) => ({
      ...rest,
      value: withoutNulls(value),
      origin: `${name}, line ${line}`,
    })),
  );
}

/** `helm template` prints these lines before the objects of a chart from a registry. The line numbers stay. */
const withoutPullMessages = (text: string): string =>
  text.replace(/^((Pulled|Digest): \S+\r?\n)+(?=---)/, (lines) => lines.replaceAll(/.+/g, ''));

/** Removes null fields, as `kubectl apply` does. The API server would turn a null label or ConfigMap entry into "". */
export function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (!isRecord(value)) return value;
  const entries = Object.entries(value).filter(([, item]) => item !== null);
  return Object.fromEntries(entries.map(([key, item]) => [key, withoutNulls(item)]));
}

/** The files of a folder that kubectl reads. */
export const MANIFEST_FILE_NAME = /\.(ya?ml|json)$/;

/** Resolves a path to a file, or to the manifests directly in a folder. A nonexistent path is tried as a glob. */
async function filesAt(path: string, folder: string): Promise<string[]> {
  const exists = await stat(resolve(folder, path)).then(Boolean, () => false);
  const matches = exists ? [path] : await Array.fromAsync(glob(path, { cwd: folder }));
  if (matches.length === 0) {
    const issue = { path: 'path', value: resolve(folder, path), expected: 'a file or a folder that exists' };
    throw new InvalidInput(path, [issue]);
  }
  const files: string[] = [];
  for (const match of matches.toSorted(byBytes).map((each) => resolve(folder, each))) {
    if (!(await isFolder(match))) {
      files.push(match);
      continue;
    }
    const names = (await readdir(match)).filter((name) => MANIFEST_FILE_NAME.test(name));
    for (const file of names.toSorted(byBytes).map((name) => join(match, name)))
      if (!(await isFolder(file))) files.push(file);
  }
  return files;
}

const isFolder = (path: string): Promise<boolean> =>
  stat(path).then(
    (found) => found.isDirectory(),
    () => false,
  );

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

const TOO_LARGE = `it is larger than ${MAX_RENDERED_RESOURCES_BYTES / 2 ** 20} MiB`;

async function readBytes(file: string): Promise<Uint8Array> {
  const found = await stat(file);
  if (!found.isFile()) throw new Error('it is not a regular file');
  if (found.size > MAX_RENDERED_RESOURCES_BYTES) throw new Error(TOO_LARGE);
  return readFile(file);
}

async function download(url: string): Promise<Uint8Array> {
  const response = await fetch(url, { signal: AbortSignal.timeout(120_000) });
  if (!response.ok) throw new Error(`the server answered ${response.status} ${response.statusText}`);
  const bytes = await readPastLimit(
    (response.body ?? []) as AsyncIterable<Uint8Array>,
    MAX_RENDERED_RESOURCES_BYTES,
  );
  if (bytes.length > MAX_RENDERED_RESOURCES_BYTES) throw new Error(TOO_LARGE);
  return bytes;
}

export interface DocumentWithOrigin extends Omit<KubernetesManifestDocument, 'line'> {
  readonly origin: string;
}

/**
 * Extracts the Kubernetes objects from documents, expanding lists into their items.
 *
 * @param nameFor derives a name from `generateName`, which Helm accepts and `kubectl apply` does not
 * @throws {InvalidInput} listing each document or item that is not a valid object
 */
export function extractKubernetesObjects(
  documents: readonly DocumentWithOrigin[],
  nameFor?: (prefix: string) => string,
): ObjectWithOrigin[] {
  const issues: InputIssue[] = [];
  const objects = documents.flatMap(itemsOf).flatMap(({ value, origin, anchorKeys }): ObjectWithOrigin[] => {
    if (!isRecord(value)) {
      // Report only the type, because the value may be a stray secret.
      const found = Array.isArray(value) ? 'a list' : `a ${typeof value}`;
      issues.push({ path: origin, value: found, expected: 'an object with apiVersion, kind and metadata' });
      return [];
    }
    const metadata = metadataOf(value['metadata'], nameFor);
    try {
      return [
        {
          object: parse(kubernetesObjectSchema, { ...value, metadata }, origin),
          origin,
          ...(anchorKeys && { anchorKeys }),
        },
      ];
    } catch (error) {
      if (!(error instanceof InvalidInput)) throw error;
      const label = [value['kind'], metadata?.['name']].filter((part) => typeof part === 'string').join(' ');
      const where = label === '' ? origin : `${origin} (${label})`;
      issues.push(...error.issues.map((issue) => ({ ...issue, path: `${where}: ${issue.path}` })));
      return [];
    }
  });
  if (issues.length > 0) throw new InvalidInput('manifests', issues);
  return objects;
}

/** Recursively expands `List`, `RoleList` and the like. The API server omits `kind` from the items of a typed list. */
function itemsOf(document: DocumentWithOrigin): DocumentWithOrigin[] {
  const { value, origin } = document;
  if (!isRecord(value)) return [document];
  const { apiVersion, kind, metadata, items } = value;
  const hasName = isRecord(metadata) && metadata['name'] !== undefined;
  const isList =
    typeof kind === 'string' && kind.endsWith('List') && (Array.isArray(items) || (!items && !hasName));
  if (!isList) return [document];
  return ((items || []) as unknown[]).flatMap((item, at) => {
    const isBare = isRecord(item) && !item['kind'] && !item['apiVersion'] && kind !== 'List';
    const typed = isBare ? { ...item, apiVersion, kind: kind.slice(0, -'List'.length) } : item;
    return itemsOf({ ...document, value: typed, origin: `${origin}, item ${at + 1}` });
  });
}

/** Drops the server-set fields of an exported object. A create ignores them, but server-side apply rejects them. */
function metadataOf(
  given: unknown,
  nameFor?: (prefix: string) => string,
): Record<string, unknown> | undefined {
  if (!isRecord(given)) return undefined;
  const metadata = { ...given };
  for (const field of ['uid', 'resourceVersion', 'managedFields']) delete metadata[field];
  if (metadata['namespace'] === '' || metadata['namespace'] === null) delete metadata['namespace'];
  const { name, generateName } = metadata;
  if (!name && typeof generateName === 'string' && nameFor) metadata['name'] = nameFor(generateName);
  return metadata;
}
