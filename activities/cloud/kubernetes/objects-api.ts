/** Reads, applies and deletes objects of any kind, including custom resources, like `kubectl apply --server-side`. */
import { ApiException } from '@kubernetes/client-node';
import { z } from 'zod';
import { isFilledAtRunTime } from '../../../domain/applications/bundle.ts';
import { emptiesOwnField } from '../../../domain/applications/field-ownership.ts';
import { NotYet } from '../../../domain/errors.ts';
import { parseExactJson, stringifyExactJson } from '../../../domain/input/exact-json.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import {
  objectRefOf,
  type KubernetesObject,
  type ObjectRef,
} from '../../../domain/zone/kubernetes/initial-resources.ts';
import { httpStatusOfKubernetesError, retryOnConflict, undefinedIf404 } from './errors.ts';
import { apiServerConnectionPool, type KubernetesAccess } from './client.ts';
import { assertMayMutate } from '../mutation-guard.ts';
import { appliedLocally, managersOf, ownershipOf, withFieldsTakenOver } from './field-managers.ts';

const DELAY_MS = 2_000;
const APPLY_PATCH = 'application/apply-patch+yaml';
const MERGE_PATCH = 'application/merge-patch+json';

/** True for the status 500 with which server-side apply rejects an object that does not match its schema exactly. */
const isUntyped = (error: unknown): boolean =>
  httpStatusOfKubernetesError(error) === 500 &&
  (error as Error).message.includes('failed to create typed patch object');

/** True if a workload changes to a strategy without rolling updates, whose defaults server-side apply cannot remove. */
const keepsRollingUpdate = (error: unknown): boolean =>
  httpStatusOfKubernetesError(error) === 422 && /trategy\.rollingUpdate: /.test((error as Error).message);

export class UnknownKind extends NotYet {}

interface ApiResourceList {
  readonly resources: readonly {
    readonly name: string;
    readonly kind: string;
    readonly namespaced: boolean;
  }[];
}

/** The kinds of these groups are the same in every cluster, so a process asks for them once. */
const STABLE_GROUPS = ['v1', 'apps/v1', 'batch/v1', 'autoscaling/v2'];
const stableGroups = new Map<string, ApiResourceList>();

interface ObjectClientOptions {
  /** The field manager for server-side apply. The default marks an object as belonging to the zone file's `resources`. */
  readonly manager?: string;
  /** The API server validates each write, but stores nothing. */
  readonly dryRun?: boolean;
}

export type KubernetesObjectClient = ReturnType<typeof createKubernetesObjectClient>;

export function createKubernetesObjectClient(
  access: KubernetesAccess,
  signal: AbortSignal,
  { manager = 'zonewright', dryRun = false }: ObjectClientOptions = {},
) {
  const strict = `fieldManager=${manager}&fieldValidation=Strict`;
  const groups = new Map<string, Promise<ApiResourceList>>();
  const request = async (
    method: 'GET' | 'PATCH' | 'POST' | 'PUT' | 'DELETE',
    path: string,
    body?: object,
    contentType = 'application/json',
  ): Promise<string> => {
    const url = new URL(path, access.server);
    if (method !== 'GET' && dryRun) url.searchParams.set('dryRun', 'All');
    else if (method !== 'GET') await assertMayMutate(`${method} ${path.split('?')[0]}`);
    const response = await apiServerConnectionPool(access).request({
      method,
      signal,
      origin: url.origin,
      path: url.pathname + url.search,
      ...(body && {
        body: stringifyExactJson(body),
        headers: { 'content-type': contentType },
      }),
    });
    const text = await response.body.text();
    if (response.statusCode < 300) return text;
    throw new ApiException(response.statusCode, text, text, response.headers as Record<string, string>);
  };
  const send = async (...parts: Parameters<typeof request>): Promise<unknown> =>
    JSON.parse(await request(...parts));
  /** Reads an object that will be written back, and so must keep every digit of its numbers. */
  const readExactly = async (path: string): Promise<KubernetesObject | undefined> =>
    (await undefinedIf404(request('GET', path).then(parseExactJson))) as KubernetesObject | undefined;
  const groupOf = async (apiVersion: string): Promise<ApiResourceList> => {
    const path = apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
    const stable = stableGroups.get(apiVersion);
    if (stable) return stable;
    const known = groups.getOrInsertComputed(apiVersion, () => send('GET', path) as Promise<ApiResourceList>);
    if (STABLE_GROUPS.includes(apiVersion)) stableGroups.set(apiVersion, await known);
    return known;
  };
  /** @throws {NotYet} while the API server does not know the kind; its CRD may have just been created */
  const pathOf = async ({ apiVersion, kind, name, namespace = 'default' }: ObjectRef): Promise<string> => {
    const group = await groupOf(apiVersion).catch((error: unknown) => {
      if (error instanceof ApiException && error.code === 404) return { resources: [] };
      throw error;
    });
    const resource = group.resources.find((one) => one.kind === kind && !one.name.includes('/'));
    if (resource === undefined)
      throw new UnknownKind(`waiting until the API server knows ${kind} of ${apiVersion}`, DELAY_MS);
    const prefix = apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
    const scope = resource.namespaced ? `/namespaces/${encodeURIComponent(namespace)}` : '';
    return `${prefix}${scope}/${resource.name}/${encodeURIComponent(name)}`;
  };
  const post = (path: string, object: KubernetesObject): Promise<unknown> =>
    send('POST', `${path.slice(0, path.lastIndexOf('/'))}?${strict}`, object);
  /** @returns false if the object exists already */
  const create = async (path: string, object: KubernetesObject): Promise<boolean> => {
    try {
      await post(path, object);
      return true;
    } catch (error) {
      if (httpStatusOfKubernetesError(error) === 409 && (error as Error).message.includes('AlreadyExists'))
        return false;
      throw error;
    }
  };
  const wouldEmpty = (live: KubernetesObject, object: KubernetesObject): boolean =>
    emptiesOwnField(object, ownershipOf(live, (one) => one.manager === manager).own);
  /** Without this, a later apply would not remove the fields that a replacement has written. */
  const markAsApplied = async (path: string, live: KubernetesObject): Promise<KubernetesObject> => {
    const managedFields = withFieldsTakenOver(managersOf(live), manager, () => false);
    if (managedFields === undefined) return live;
    const metadata = { resourceVersion: live.metadata['resourceVersion'], managedFields };
    return (await send('PATCH', `${path}?${strict}`, { metadata }, MERGE_PATCH)) as KubernetesObject;
  };
  /**
   * Replaces an object if server-side apply would lose a map or list that it empties. The apply that follows changes no
   * value, but makes this manager the owner of the empty field. Each write can be repeated.
   */
  const applyWithEmptyFields = async (path: string, object: KubernetesObject): Promise<unknown> => {
    const live = await readExactly(path);
    const { resourceVersion } = object.metadata;
    const isOutdated = resourceVersion !== undefined && resourceVersion !== live?.metadata['resourceVersion'];
    if (live === undefined || isOutdated) return applyOnServer(path, object);
    const mustReplace = wouldEmpty(live, object);
    if (!mustReplace && (dryRun || isFilledAtRunTime(object))) return applyOnServer(path, object);
    const replaced = mustReplace
      ? ((await send(
          'PUT',
          `${path}?${strict}`,
          appliedLocally(live, object, manager, () => false),
        )) as KubernetesObject)
      : live;
    if (dryRun) return replaced;
    const marked = await markAsApplied(path, replaced);
    // The replacement also owns the defaults that the API server has put into the empty field.
    if (wouldEmpty(marked, object)) return marked;
    const latest = resourceVersion === undefined ? undefined : marked.metadata['resourceVersion'];
    return applyOnServer(path, { ...object, metadata: { ...object.metadata, resourceVersion: latest } });
  };
  /** @returns the resulting object */
  const apply = (path: string, object: KubernetesObject): Promise<unknown> =>
    /\{\}|\[\]/.test(stringifyExactJson(object))
      ? retryOnConflict(() => applyWithEmptyFields(path, object))
      : applyOnServer(path, object);
  const applyOnServer = async (path: string, object: KubernetesObject): Promise<unknown> => {
    try {
      return await send('PATCH', `${path}?fieldManager=${manager}&force=true`, object, APPLY_PATCH);
    } catch (error) {
      if (!isUntyped(error) && !keepsRollingUpdate(error)) throw error;
      // Fall back to create or replace. Like plain `kubectl apply`, they accept some objects that server-side apply
      // rejects (such as one that sets a variable twice), and return a non-retryable error for the really invalid ones.
      return retryOnConflict(async () => {
        const live = await readExactly(path);
        return live
          ? send('PUT', `${path}?${strict}`, appliedLocally(live, object, manager))
          : post(path, object);
      });
    }
  };
  const writing =
    (write: (path: string, object: KubernetesObject) => Promise<unknown>) =>
    async (object: KubernetesObject, namespace: string): Promise<ObjectRef> => {
      const ref = objectRefOf(object, namespace);
      const path = await pathOf(ref);
      try {
        await write(path, object);
      } catch (error) {
        // The object's namespace, or something it refers to, has yet to be created.
        if (!(error instanceof ApiException) || error.code !== 404) throw error;
        throw new NotYet(
          `waiting until ${ref.kind} "${ref.name}" can be created: ${reasonOf(error)}`,
          DELAY_MS,
        );
      }
      return ref;
    };
  return {
    read: async (ref: ObjectRef): Promise<unknown> => send('GET', await pathOf(ref)),

    /** Lists the objects of a kind in one namespace, or in all. */
    list: async (type: Omit<ObjectRef, 'name'>, labelSelector = ''): Promise<unknown[]> => {
      const path = (await pathOf({ ...type, name: '' })).slice(0, -1);
      const collection = type.namespace === undefined ? path.replace('/namespaces/default/', '/') : path;
      const query = `labelSelector=${encodeURIComponent(labelSelector)}`;
      return ((await send('GET', `${collection}?${query}`)) as { items: unknown[] }).items;
    },

    /** Like `apply`, but returns the resulting object. */
    applyAndRead: async (object: KubernetesObject, namespace: string): Promise<unknown> =>
      apply(await pathOf(objectRefOf(object, namespace)), object),

    /** Replaces an existing object as a whole, and returns the result. */
    replace: async (object: KubernetesObject, namespace: string): Promise<unknown> =>
      send('PUT', `${await pathOf(objectRefOf(object, namespace))}?${strict}`, object),

    /** Creates an object or updates the fields that it specifies. @returns a reference to the object */
    apply: writing(apply),

    /** Creates an object. An existing one is left unchanged. */
    create: writing(create),

    patch: async (ref: ObjectRef, body: object): Promise<unknown> =>
      send('PATCH', `${await pathOf(ref)}?${strict}`, body, MERGE_PATCH),

    /** Deletes an object and its dependents. @returns whether the object is gone yet */
    remove: async (ref: ObjectRef): Promise<boolean> => {
      try {
        const path = await pathOf(ref);
        await undefinedIf404(send('DELETE', `${path}?propagationPolicy=Background`));
        return (await undefinedIf404(send('GET', path))) === undefined;
      } catch (error) {
        if (error instanceof UnknownKind) return true;
        throw error;
      }
    },
  };
}

const statusSchema = z.object({
  reason: z.string().optional(),
  details: z.object({ causes: z.array(z.object({ field: z.string().optional() })).optional() }).optional(),
});

/** Reduces an API error to its status, reason and field names, because the message may quote a Secret's content. */
export function withoutContent(error: unknown): unknown {
  if (!(error instanceof ApiException)) return error;
  let status: z.output<typeof statusSchema> = {};
  try {
    status = statusSchema.parse(JSON.parse(String(error.body)));
  } catch {
    // Not a Status object: only the HTTP status is known.
  }
  const fields = status.details?.causes?.flatMap(({ field }) => field || []) ?? [];
  const where = fields.length === 0 ? '' : ` in ${fields.join(', ')}`;
  const message = `the API server returned ${error.code} ${status.reason ?? 'Failure'}${where}. Its message may quote a secret and is withheld; "kubectl apply --dry-run=server" shows it`;
  const body = JSON.stringify({ kind: 'Status', code: error.code, reason: status.reason, message });
  return new ApiException(error.code, message, body, {});
}
