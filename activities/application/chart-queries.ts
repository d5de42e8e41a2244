/** Answers what Helm asks a cluster while a client renders a chart. */
import { publicEncrypt, randomBytes } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { Context } from '@temporalio/activity';
import pMap from 'p-map';
import { sealWithDataKey, type KmsEncryptedText } from '../../connections/backups/sealed-text.ts';
import {
  CHART_ANSWER,
  mapData,
  placeholderOf,
  releaseSecretName,
  type ChartCluster,
  type ChartQuestion,
  type ChartRelease,
  type Lookup,
  type LookupAnswer,
} from '../../domain/applications/charts.ts';
import { concealedPathsOf } from '../../domain/applications/concealed.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { BUILT_IN_APIS } from '../../domain/zone/kubernetes/apis.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { sendApiServerGetRequest } from '../cloud/kubernetes/client.ts';
import { asActivity } from '../runtime/failures.ts';
import { ApplicationCluster, CONCURRENT_REQUESTS, type ApplicationAccess } from './cluster.ts';

export interface ChartQuery extends ChartQuestion {
  /** Set by the workflow for a user who may not read Secrets. */
  readonly restriction?: { readonly hasNamespaceToItself: boolean } | undefined;
}

/** Temporal refuses a payload of 2 MiB, and the answer is encoded in Base64 twice. */
const MAX_ANSWER_BYTES = 2 ** 20;

export const chartQueries = (access: ApplicationAccess) => ({
  'application.lookUp': asActivity(
    'look up an object for a chart',
    async (query: ChartQuery): Promise<KmsEncryptedText> => {
      const cluster = new ApplicationCluster(access, query.application);
      const { lookup, restriction, publicKey } = query;
      if (lookup === undefined) return seal(await describeCluster(cluster, query), publicKey);
      const answer = restriction ? restrictedLookUp(cluster, lookup, query) : lookUp(cluster, lookup);
      return seal(await answer, publicKey);
    },
  ),
});

function seal(answer: ChartCluster | LookupAnswer, publicKey: string): KmsEncryptedText {
  const packed = gzipSync(JSON.stringify(answer));
  if (packed.length > MAX_ANSWER_BYTES)
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot look up the objects: they have ${packed.length} bytes after compression; expected at most ${MAX_ANSWER_BYTES}`,
    );
  const key = randomBytes(32);
  const wrapped = publicEncrypt({ key: publicKey, oaepHash: 'sha256' }, key).toString('base64');
  return sealWithDataKey(key, wrapped, packed.toString('base64'), CHART_ANSWER);
}

type Get = (path: string) => Promise<{ readonly status: number; readonly body: string }>;

function bodyOf<T>(path: string, { status, body }: Awaited<ReturnType<Get>>): T {
  if (status === 200) return JSON.parse(body) as T;
  throw new NotYet(`waiting for the API server: ${path} answers ${status}`, 500);
}

/** `lookup` finds no object of a kind that is missing here, and a chart then generates new passwords. */
export async function servedApis(get: Get): Promise<string[]> {
  const { groups } = bodyOf<{ groups: { versions: { groupVersion: string }[] }[] }>(
    '/apis',
    await get('/apis'),
  );
  const apisOf = async (api: string): Promise<string[]> => {
    const path = api === 'v1' ? '/api/v1' : `/apis/${api}`;
    const answer = await get(path);
    // Like Helm, go on if an extension's API server is down.
    if ([404, 503].includes(answer.status) && !BUILT_IN_APIS.includes(api)) return [api];
    const { resources } = bodyOf<{ resources: { kind: string }[] }>(path, answer);
    return [api, ...resources.map(({ kind }) => `${api}/${kind}`)];
  };
  const versions = groups.flatMap((group) => group.versions.map(({ groupVersion }) => groupVersion));
  return (await pMap(['v1', ...versions], apisOf, CONCURRENT_REQUESTS)).flat();
}

async function describeCluster(cluster: ApplicationCluster, query: ChartQuery): Promise<ChartCluster> {
  const get: Get = (path) =>
    sendApiServerGetRequest(cluster.access.kubernetes, path, Context.current().cancellationSignal);
  const { gitVersion } = bodyOf<{ gitVersion: string }>('/version', await get('/version'));
  const apis = await servedApis(get);
  const previous = await previousRelease(cluster, query);
  const isRestricted = query.restriction !== undefined;
  const hidesValues = isRestricted && Object.keys(previous?.values ?? {}).length > 0;
  return {
    kubernetesVersion: gitVersion,
    apis,
    previous: previous && hidesValues ? { ...previous, values: undefined } : previous,
    owner: await ownerOf(cluster, query),
    isRestricted,
  };
}

const SECRETS = { apiVersion: 'v1', kind: 'Secret' };

async function ownerOf(
  cluster: ApplicationCluster,
  { application, release, namespace }: ChartQuestion,
): Promise<string | undefined> {
  const key = objectKey({ ...SECRETS, namespace, name: releaseSecretName(release) });
  if ((await cluster.record()).objects.some((one) => objectKey(one) === key)) return application;
  return (await cluster.objectsOfOtherApplications()).find((one) => objectKey(one) === key)?.application;
}

const textIn = (secret: KubernetesObject, key: string): string =>
  Buffer.from((mapAt(secret, 'data')[key] as string | undefined) ?? '', 'base64').toString();

/** The later of zonewright's and Helm's last release. */
async function previousRelease(
  cluster: ApplicationCluster,
  { release, namespace }: ChartQuestion,
): Promise<ChartRelease | undefined> {
  const secret = await cluster.read({ ...SECRETS, namespace, name: releaseSecretName(release) });
  const revision = secret ? Number(textIn(secret, 'revision')) : 0;
  const labelOf = (one: KubernetesObject, key: string): unknown => mapAt(one, 'metadata.labels')[key];
  const versionOf = (one: KubernetesObject): number => Number(labelOf(one, 'version'));
  const records = (await cluster.list({ ...SECRETS, namespace }, `owner=helm,name=${release}`)).toSorted(
    (a, b) => versionOf(b) - versionOf(a),
  );
  const [last] = records;
  if (last && versionOf(last) > revision && labelOf(last, 'status') !== 'uninstalled') {
    const deployed = records.find((one) => labelOf(one, 'status') === 'deployed') ?? last;
    return { revision: versionOf(last), values: valuesInHelmRecord(deployed) };
  }
  return secret && { revision, digest: textIn(secret, 'digest'), values: parsed(textIn(secret, 'values')) };
}

/** Drops the parser's error, which would quote the text. */
function parsed(text: string): Record<string, object | undefined> | undefined {
  try {
    return JSON.parse(text) as Record<string, object>;
  } catch {
    return undefined;
  }
}

function valuesInHelmRecord(secret: KubernetesObject): object | undefined {
  const bytes = Buffer.from(textIn(secret, 'release'), 'base64');
  const record = parsed((bytes[0] === 0x1f ? gunzipSync(bytes) : bytes).toString());
  return record && (record['config'] ?? {});
}

async function lookUp(cluster: ApplicationCluster, lookup: Lookup): Promise<LookupAnswer> {
  const { apiVersion, kind, name } = lookup;
  const type = { apiVersion, kind, ...(lookup.namespace !== '' && { namespace: lookup.namespace }) };
  if (name === '')
    return {
      found: { apiVersion, kind: `${kind}List`, metadata: { name }, items: await cluster.list(type) },
    };
  const found = await cluster.read({ ...type, name });
  return lookup.namespace === '' && found?.metadata.namespace !== undefined ? {} : { found };
}

/** The kinds in whose `spec` the cluster fills in what a chart must repeat, such as an address or a volume's name. */
const ALLOCATED_KINDS = ['Service', 'PersistentVolumeClaim'];

/** A template can encode whatever it reads in its output, so it gets no value that the user may not see. */
async function restrictedLookUp(
  cluster: ApplicationCluster,
  lookup: Lookup,
  { namespace, restriction }: ChartQuery,
): Promise<LookupAnswer> {
  const { apiVersion, kind, name } = lookup;
  if (lookup.namespace !== namespace || name === '')
    return { refusal: `you may look up only named objects in namespace "${namespace}"` };
  const found = await cluster.read(lookup);
  if (found === undefined) return {};
  const isListed = (await cluster.record()).objects.some((one) => objectKey(one) === objectKey(lookup));
  // An annotation can repeat the data.
  const managedFields = found.metadata.managedFields?.map(({ manager }) => ({ manager }));
  const { uid, labels = {} } = found.metadata;
  const metadata = { name, namespace, uid, labels, annotations: {}, managedFields };
  if (apiVersion === 'v1' && kind === 'Secret' && (isListed || restriction?.hasNamespaceToItself)) {
    const isOwn = isListed || hookOf(found) !== undefined;
    const secret = { apiVersion, kind, metadata, type: found['type'], data: found['data'] };
    // The placeholder of another tool's Secret says nothing about the value, and is never filled in.
    return { found: mapData(secret, (value) => placeholderOf(isOwn ? value : btoa(name))) };
  }
  if (isListed && ALLOCATED_KINDS.includes(kind) && concealedPathsOf(found).length === 0)
    return { found: { apiVersion, kind, metadata, spec: found['spec'] } };
  return { refusal: "you may look up only the application's own Secrets, Services and volume claims" };
}
