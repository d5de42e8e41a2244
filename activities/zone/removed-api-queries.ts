/** Finds the clients and objects of a running zone that use APIs which a later Kubernetes version removes. */
import { Context } from '@temporalio/activity';
import { reasonOf } from '../../domain/failures/failure.ts';
import { apiGroupOf, nameOf } from '../../domain/objects/object.ts';
import { objectListOf } from '../../domain/objects/summary.ts';
import {
  isAmongKinds,
  parseRequestedApis,
  type RequestedApi,
  type KindInApiVersion,
  type RemovedApiUses,
} from '../../domain/objects/removed-apis.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';
import { sendApiServerGetRequest, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  createCollectionClient,
  oneVersionEach,
  type CollectionClient,
  type ResourceType,
} from '../cloud/kubernetes/collections.ts';
import { asActivity } from '../runtime/failures.ts';

export interface RemovedApiQuery {
  /** The Kubernetes version that the zone is to get. */
  readonly version: string;
  /** The kinds that it removes. They are passed in, because the border can be older than that version. */
  readonly kinds: readonly KindInApiVersion[];
  /** The URL of each director's API server. Each knows only the requests that it has served itself. */
  readonly servers: readonly string[];
}

export const removedApiQueries = (access: KubernetesAccess) => ({
  'apis.removed': asActivity(
    'find the uses of removed APIs',
    async ({ version, kinds, servers }: RemovedApiQuery): Promise<RemovedApiUses> => {
      const signal = Context.current().cancellationSignal;
      const api = createCollectionClient(access, signal);
      const types = await api.types();
      const removed = types.filter((type) => isAmongKinds(kinds, type));
      const isRemoved = ({ apiVersion, resource, removedIn }: RequestedApi): boolean =>
        (removedIn !== '' && minorVersionOf(removedIn) <= minorVersionOf(version)) ||
        removed.some((type) => type.apiVersion === apiVersion && type.plural === resource);
      const unchecked: string[] = [];
      const requests = await Promise.all(
        servers.map((server) =>
          readRequestedApis({ ...access, server }, signal).catch((error: unknown) => {
            unchecked.push(`requests to ${server}: ${reasonOf(error)}`);
            return [];
          }),
        ),
      );
      const requested = requests.flat().filter(isRemoved);
      return {
        requested: [...new Set(requested.map((one) => `${one.apiVersion} ${one.resource}`))].toSorted(),
        objects: objectListOf(await objectsWrittenThrough(api, types, kinds), 8_000),
        unchecked,
      };
    },
  ),
});

async function readRequestedApis(access: KubernetesAccess, signal: AbortSignal): Promise<RequestedApi[]> {
  const { status, body } = await sendApiServerGetRequest(access, '/metrics', signal);
  if (status !== 200) throw new Error(`/metrics returned HTTP ${status}`);
  return parseRequestedApis(body);
}

/** Names each object whose `managedFields` say that a client wrote it through one of the removed APIs. */
async function objectsWrittenThrough(
  api: CollectionClient,
  types: readonly ResourceType[],
  kinds: readonly KindInApiVersion[],
): Promise<string[]> {
  const affected = types.filter((type) =>
    kinds.some((one) => one.kind === type.kind && apiGroupOf(one) === apiGroupOf(type)),
  );
  // Reading through a removed API would make the next plan report this very request.
  const remainingFirst = affected.toSorted(
    (a, b) => Number(isAmongKinds(kinds, a)) - Number(isAmongKinds(kinds, b)),
  );
  const names: string[] = [];
  for (const type of oneVersionEach(remainingFirst))
    for await (const object of api.list(type))
      for (const { apiVersion = '', manager } of object.metadata.managedFields ?? [])
        if (isAmongKinds(kinds, { apiVersion, kind: type.kind }))
          names.push(`${nameOf(object)}, written through ${apiVersion} by "${manager}"`);
  return [...new Set(names)];
}
