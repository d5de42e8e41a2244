/** Finds the objects in a temporary etcd that its API server cannot read. */
import type { Etcd3 } from 'etcd3';
import pMap from 'p-map';
import { fetch } from 'undici';
import type { UnreadableObjects } from '../../domain/objects/opened-snapshot.ts';
import { encryptionOf, parseRegistryKey } from '../../domain/objects/registry-keys.ts';
import { apiGroupOf, isCustomResource } from '../../domain/objects/object.ts';
import { apiServerConnectionPool, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { collectionPath, type ResourceType } from '../cloud/kubernetes/collections.ts';
import { readValue, type Registry, type StoredKind } from './registry.ts';
import { keysBelow } from '../etcd/keys.ts';

export interface SnapshotReader {
  readonly etcd: Etcd3;
  readonly registry: Registry;
  readonly kubernetes: KubernetesAccess;
  readonly apiServerVersion: string;
  readonly types: readonly ResourceType[];
  readonly hasKeys: boolean;
  readonly signal: AbortSignal;
}

interface CheckOptions {
  readonly namespace?: string;
  readonly onUnreadable?: (key: string) => Promise<unknown>;
}

type Problem = Pick<UnreadableObjects, 'cause' | 'reason'>;

const NAMES_KEPT = 100;
const PAGE_SIZE = 200;

/** Reads every object of these kinds. One bad object fails a whole list, which is then read object by object. */
export async function findUnreadable(
  reader: SnapshotReader,
  kinds: readonly StoredKind[],
  options: CheckOptions = {},
): Promise<UnreadableObjects[]> {
  const check = async (stored: StoredKind): Promise<UnreadableObjects[]> => {
    const type = typeOf(reader, stored);
    return type && (await canList(reader, type, options.namespace)) ? [] : checkEach(reader, stored, options);
  };
  return (await pMap(kinds, check, { concurrency: 4 })).flat();
}

/** Reads only the first object of each kind that is encrypted or not served. */
export async function spotCheck(reader: SnapshotReader): Promise<UnreadableObjects[]> {
  const found: UnreadableObjects[] = [];
  for (const stored of reader.registry.kinds) {
    const type = typeOf(reader, stored);
    const problem = (stored.isEncrypted || !type) && (await problemOf(reader, type, stored.first.key));
    if (problem)
      found.push({
        kind: stored.kind,
        ...problem,
        count: 1,
        first: [nameOf(reader, stored, stored.first.key)],
      });
  }
  return found;
}

const typeOf = (
  { types }: SnapshotReader,
  { first: { group, plural } }: StoredKind,
): ResourceType | undefined =>
  types.find(
    (type) =>
      type.plural === plural && (group === undefined ? !isCustomResource(type) : apiGroupOf(type) === group),
  );

const nameOf = ({ registry }: SnapshotReader, { first }: StoredKind, key: string): string =>
  key.slice(`${registry.prefix}${first.folder}/`.length);

/** Asks for a table, so that the API server decodes each object but does not send it. */
async function getTable(
  { kubernetes, signal }: SnapshotReader,
  path: string,
  query: Record<string, string> = {},
) {
  const search = new URLSearchParams({ ...query, includeObject: 'None' }).toString();
  const response = await fetch(`${kubernetes.server}${path}?${search}`, {
    signal: AbortSignal.any([signal]),
    dispatcher: apiServerConnectionPool(kubernetes),
    headers: { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' },
  });
  return { ok: response.ok, status: response.status, body: await response.text() };
}

async function canList(
  reader: SnapshotReader,
  type: ResourceType,
  namespace: string | undefined,
): Promise<boolean> {
  let next = '';
  do {
    const { ok, body } = await getTable(reader, collectionPath(type, namespace), {
      limit: String(PAGE_SIZE),
      continue: next,
    });
    if (!ok) return false;
    next = (JSON.parse(body) as { metadata: { continue?: string } }).metadata.continue ?? '';
  } while (next !== '');
  return true;
}

async function checkEach(
  reader: SnapshotReader,
  stored: StoredKind,
  { namespace, onUnreadable }: CheckOptions,
): Promise<UnreadableObjects[]> {
  const { kind, first } = stored;
  const scope = namespace === undefined || first.namespace === undefined ? '' : `${namespace}/`;
  const type = typeOf(reader, stored);
  const byReason = new Map<string, UnreadableObjects & { count: number; first: string[] }>();
  for await (const key of keysBelow(
    reader.etcd,
    `${reader.registry.prefix}${first.folder}/${scope}`,
    reader.signal,
  )) {
    const problem = await problemOf(reader, type, key);
    if (problem === undefined) continue;
    const entry = byReason.get(problem.reason) ?? { kind, ...problem, count: 0, first: [] as string[] };
    if (entry.count++ < NAMES_KEPT) entry.first.push(nameOf(reader, stored, key));
    byReason.set(problem.reason, entry);
    await onUnreadable?.(key);
  }
  return [...byReason.values()];
}

/** The API server's message is not passed on, because it can quote the object's content. */
async function problemOf(
  reader: SnapshotReader,
  type: ResourceType | undefined,
  key: string,
): Promise<Problem | undefined> {
  reader.signal.throwIfAborted();
  const object = parseRegistryKey(key.slice(reader.registry.prefix.length));
  if (object === undefined) return undefined;
  const notServed: Problem = {
    cause: 'not-served',
    reason: `neither Kubernetes ${reader.apiServerVersion} nor a CustomResourceDefinition serves this kind`,
  };
  if (type === undefined) return notServed;
  const { ok, status, body } = await getTable(
    reader,
    `${collectionPath(type, object.namespace)}/${encodeURIComponent(object.name)}`,
  );
  const value = ok ? '' : await readValue(reader.etcd, key);
  // An event can expire meanwhile.
  if (ok || (status === 404 && value === '')) return undefined;
  if (status === 404) return notServed;
  if (body.includes('conversion webhook'))
    return { cause: 'webhook', reason: 'a conversion webhook is needed' };
  if (body.includes('is registered for version'))
    return {
      cause: 'not-served',
      reason: `stored in an API version that Kubernetes ${reader.apiServerVersion} does not know; try --kubernetes-version`,
    };
  return (
    encryptionProblemOf(value, reader.hasKeys) ?? {
      cause: 'damaged',
      reason: `the stored value cannot be decoded (status ${status})`,
    }
  );
}

/** Says why a value was not readable, if it is encrypted. */
export function encryptionProblemOf(value: string, hasKeys: boolean): Problem | undefined {
  const { provider, key } = encryptionOf(value) ?? {};
  if (provider === undefined) return undefined;
  if (provider === 'kms')
    return {
      cause: 'kms',
      reason: `encrypted by the KMS provider "${key}", which needs --encryption-config and its running plugin`,
    };
  const encrypted = `encrypted with the ${provider} key "${key}"`;
  return hasKeys
    ? {
        cause: 'wrong-key',
        reason: `${encrypted}, which is wrong or missing in the encryption configuration`,
      }
    : { cause: 'no-configuration', reason: `${encrypted}; specify --encryption-config` };
}
