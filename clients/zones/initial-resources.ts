/** From the manifests and charts that a zone's file names to the objects that its creation applies. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { AwsClients } from '../../connections/aws.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import { parse } from '../../domain/parse.ts';
import { together } from '../../domain/together.ts';
import {
  inOrder,
  objectSchema,
  renderedKey,
  withRole,
  type KubernetesObject,
  type RenderedResources,
  type ResourceSource,
} from '../../domain/zone/initial-resources.ts';
import { FORMAT_METADATA } from '../../domain/stored.ts';
import { parseManifests } from './manifest-text.ts';
import { renderChart, type Helm } from './charts.ts';

/** What is read, and the text that the operation finds in the zone store. */
export type Rendered = RenderedResources & { readonly text: string };

/** Characters that one object may have once it is compressed: operations carry it in a payload. */
const MOST = 24_000;

/**
 * @param folder that of the zone's file
 * @throws {InvalidInput} naming each file and object that cannot be applied
 */
export const readResources = (
  sources: readonly ResourceSource[],
  folder: string,
  helm: Helm,
): Promise<Rendered[]> =>
  together(
    folder,
    sources.map((source) => () => within(source.name, read(source, folder, helm))),
  );

/** Says of each mistake in which of them it is. */
async function within<T>(name: string, reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (cause) {
    if (!(cause instanceof InvalidInput)) throw cause;
    const issues = cause.issues.map((issue) => ({ ...issue, path: `${name}: ${issue.path}` }));
    throw new InvalidInput(name, issues, { cause });
  }
}

async function read(source: ResourceSource, folder: string, helm: Helm): Promise<Rendered> {
  const { name, namespace, chart = '', path: where = chart } = source;
  const documents = await (chart ? renderChart(source, folder, helm) : readManifests(resolve(folder, where)));
  const objects = documents
    .filter((document) => document !== null)
    .flatMap(itemsOf)
    .map((document, at) => parse(objectSchema, document, `${where}, object ${at + 1}`))
    .map((object) => withRole(object, source.role));
  const issues = objects.flatMap(issuesOf);
  if (objects.length === 0)
    issues.push({ path: chart ? 'chart' : 'path', value: where, expected: 'at least one object' });
  if (issues.length > 0) throw new InvalidInput(where, issues);
  const text = canonicalJson({ namespace, objects: inOrder(withNamespace(objects, namespace)) });
  const kinds: Record<string, number> = {};
  for (const { kind } of objects) kinds[kind] = (kinds[kind] ?? 0) + 1;
  return { name, digest: sha256Hex(text), kinds, text };
}

async function readManifests(path: string): Promise<unknown[]> {
  const found = await stat(path).catch((cause: unknown) => {
    const issue = { path: 'path', value: path, expected: 'a file or a folder that exists' };
    throw new InvalidInput('initial resources', [issue], { cause });
  });
  const names = found.isDirectory()
    ? (await readdir(path)).filter((name) => /\.(ya?ml|json)$/.test(name))
    : [''];
  const texts = names.toSorted().map(async (name) => {
    const file = join(path, name);
    return parseManifests(await readFile(file, 'utf8'), file);
  });
  return (await Promise.all(texts)).flat();
}

/** `kubectl get -o yaml` writes lists. */
const itemsOf = (document: unknown): unknown[] => {
  const { kind, items } = (document ?? {}) as { readonly kind?: unknown; readonly items?: unknown };
  return kind === 'List' && Array.isArray(items) ? items : [document];
};

function issuesOf(object: KubernetesObject): InputIssue[] {
  const { kind, metadata } = object;
  const path = `${kind} ${metadata.name}`;
  if (kind === 'Secret')
    return [{ path, value: kind, expected: 'no Secret: the zone store and histories keep what is applied' }];
  const { length } = gzipSync(JSON.stringify(object)).toString('base64');
  if (length <= MOST) return [];
  return [{ path, value: `${length} characters, compressed`, expected: `at most ${MOST}` }];
}

/** Every cluster has these. */
const THERE = /^(default|kube-.*)$/;

function withNamespace(objects: readonly KubernetesObject[], name: string): readonly KubernetesObject[] {
  const isThere = objects.some(({ kind, metadata }) => kind === 'Namespace' && metadata.name === name);
  if (isThere || THERE.test(name)) return objects;
  return [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }, ...objects];
}

/** Puts them where the operation finds them that is told their hashes. */
export const sendResources = async (
  { s3 }: Pick<AwsClients, 's3'>,
  Bucket: string,
  rendered: readonly Rendered[],
): Promise<void> => {
  const puts = rendered.map(({ digest, text }) =>
    s3.send(
      new PutObjectCommand({ Bucket, Key: renderedKey(digest), Body: text, Metadata: FORMAT_METADATA }),
    ),
  );
  await Promise.all(puts);
};
