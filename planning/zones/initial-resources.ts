/** Renders the manifests and charts listed in a zone file into the Kubernetes objects that zone creation applies. */
import { hash } from 'node:crypto';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import { validateAll } from '../input/validate-all.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import {
  MAX_RENDERED_RESOURCES_BYTES,
  renderedResourcesKey,
  withHostNetworkForAwsAccess,
  type RenderedResources,
  type InitialResourceSource,
} from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  withReplacedValues,
  type KeptValue,
  type KeptValues,
  type ValueReplacement,
  type SecretValue,
} from '../../domain/zone/kubernetes/kept-values.ts';
import {
  hasRedactedChartValues,
  isKubernetesSecret,
  MAX_ENCRYPTED_RESOURCES_BYTES,
  redactSecretData,
  redactChartValues,
} from '../../domain/zone/kubernetes/resource-secrets.ts';
import {
  IMPLICIT_NAMESPACE_ORIGIN,
  planApplyStages,
  providedNamespacesAndApis,
  type RenderedManifestOrChart,
  type StagedManifestOrChart,
} from '../../domain/zone/kubernetes/resource-stages.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { renderChart, type HelmSettings } from './charts.ts';
import { readKubernetesManifests } from '../kubernetes-manifests/files.ts';
import { resourcesReceiptKey } from '../../connections/state/bundle-receipts.ts';

export interface RenderedResourceEntry extends RenderedResources {
  /** The document that is uploaded to the zone store for the operation. */
  readonly text: string;
  /** The secret objects, as a JSON list; `text` has placeholders for them. They must be encrypted before upload. */
  readonly secrets?: string;
  /** Names the values that a chart generates in its Secrets: those that stay in an update, and those that change. */
  readonly generated?: Readonly<Record<'kept' | 'renewed', readonly string[]>>;
}

/** Maximum size of one Kubernetes object. The API server refuses larger requests. */
const MAX_OBJECT_BYTES = 3 * 2 ** 20;

/**
 * Reads and renders the manifests and Helm charts that a zone file lists under `resources`.
 *
 * @param folder the folder of the zone file
 * @throws {InvalidInput} naming each file and object that cannot be applied
 */
export async function renderInitialResources(
  sources: readonly InitialResourceSource[],
  folder: string,
  helm: HelmSettings,
): Promise<RenderedResourceEntry[]> {
  const existing = new Set<string>();
  const rendered = await validateAll(
    'the initial resources',
    sources.map((source) => () => withEntryName(source.name, read(source, folder, helm, existing))),
  );
  const bytes = rendered.reduce((sum, { secrets = '' }) => sum + Buffer.byteLength(secrets), 0);
  if (bytes <= MAX_ENCRYPTED_RESOURCES_BYTES) return rendered;
  const expected = `at most ${MAX_ENCRYPTED_RESOURCES_BYTES / 2 ** 20} MiB of Secrets and other objects that are stored encrypted`;
  throw new InvalidInput('the initial resources', [{ path: 'resources', value: `${bytes} bytes`, expected }]);
}

/** Prefixes the path of each validation issue with the entry's name. */
async function withEntryName<T>(name: string, reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (cause) {
    if (!(cause instanceof InvalidInput)) throw cause;
    const issues = cause.issues.map((issue) => ({ ...issue, path: `${name}: ${issue.path}` }));
    throw new InvalidInput(name, issues, { cause });
  }
}

/** Renders one entry of `resources`. `existing` holds the namespaces and APIs created so far, and is extended. */
async function read(
  source: InitialResourceSource,
  folder: string,
  helm: HelmSettings,
  existing: Set<string>,
): Promise<RenderedResourceEntry> {
  const { name, namespace, role, chart, path = '' } = source;
  if (hasRedactedChartValues(source)) {
    const expected =
      "the chart's real values: the zone does not store the values of a chart that contains a Secret";
    throw new InvalidInput(name, [{ path: 'values', value: source.values, expected }]);
  }
  const apis = [...existing].filter((what) => what.includes('/'));
  const { kept, renewed, ...installation } = chart
    ? await renderChart(source, folder, helm, apis)
    : { objects: await readKubernetesManifests(path, folder), kept: [], renewed: [] };
  // Helm accepts a chart that renders no objects, but kubectl rejects an empty manifest.
  if (!chart && installation.objects.length === 0)
    throw new InvalidInput(path, [{ path: 'path', value: path, expected: 'at least one object' }]);
  const planned = planApplyStages(installation, namespace, existing);
  const document = {
    ...planned,
    objects: planned.objects.map((object) => withHostNetworkForAwsAccess(object, role)),
  };
  for (const what of document.objects.flatMap(providedNamespacesAndApis)) existing.add(what);
  assertSizesAllowed(name, document);
  const separated = separateSecrets(name, document, kept);
  const kinds = new Map<string, number>();
  for (const [at, { kind }] of document.objects.entries())
    if (document.origins[at] !== IMPLICIT_NAMESPACE_ORIGIN) kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  const stages = document.stages.length;
  return {
    name,
    digest: hash('sha256', separated.text),
    kinds: Object.fromEntries(kinds),
    stages,
    ...separated,
    generated: { kept: kept.map(nameOfValue), renewed: renewed.map(nameOfValue) },
  };
}

const nameOfValue = ({ name, key }: SecretValue): string => `${name}/${key}`;

/** @throws {InvalidInput} if an object or the whole entry is too large to be applied */
function assertSizesAllowed(name: string, { objects, origins }: StagedManifestOrChart): void {
  const issues: InputIssue[] = [];
  let total = 0;
  for (const [at, object] of objects.entries()) {
    const path = `${origins[at]} (${object.kind} ${object.metadata.name})`;
    const json = Buffer.from(stringifyExactJson(object));
    if (json.length > MAX_OBJECT_BYTES) {
      const expected = "at most 3 MiB, the API server's limit";
      issues.push({ path, value: `${json.length} bytes of JSON`, expected });
    }
    total += json.length + path.length + 32;
    if (total <= MAX_RENDERED_RESOURCES_BYTES) continue;
    const expected = `at most ${MAX_RENDERED_RESOURCES_BYTES / 2 ** 20} MiB in one entry of "resources"`;
    throw new InvalidInput(name, [
      ...issues,
      { path, value: `${total} bytes including this object`, expected },
    ]);
  }
  if (issues.length > 0) throw new InvalidInput(name, issues);
}

/** Splits an entry's objects into those that are stored in plain text and those that are stored encrypted. */
function separateSecrets(
  entry: string,
  document: StagedManifestOrChart,
  keptValues: readonly KeptValue[],
): Pick<RenderedResourceEntry, 'text' | 'secrets'> {
  const { objects } = document;
  if (!objects.some(isKubernetesSecret)) return { text: stringifyExactJson(document) };
  const redactions = keptValues.map((one): ValueReplacement => [one, btoa('(sealed)')]);
  const placeholders = objects.map((object) => {
    const redacted = withReplacedValues(object, document.namespace, redactions);
    const isChanged = stringifyExactJson(redacted) !== stringifyExactJson(object);
    return (
      redactSecretData(isKubernetesSecret(object) ? object : redacted) ?? (isChanged ? redacted : undefined)
    );
  });
  const kept: KeptValues[] = keptValues.length === 0 ? [] : [{ keptValues }];
  const positions = [...objects.keys()].filter((at) => placeholders[at] !== undefined);
  const stored: RenderedManifestOrChart = {
    ...document,
    objects: objects.map((object, at) => placeholders[at] ?? object),
    sealed: { entry, objects: positions },
  };
  return {
    text: stringifyExactJson(stored),
    secrets: stringifyExactJson([...positions.map((at) => objects[at]), ...kept]),
  };
}

/** Removes the values of charts that contain Secrets, so that the spec is safe for histories and the manifest. */
export function withoutSecretValues(spec: ZoneSpec, rendered: readonly RenderedResourceEntry[]): ZoneSpec {
  if (spec.resources === undefined) return spec;
  const resources = spec.resources.map((source, at) =>
    rendered[at]?.secrets === undefined ? source : redactChartValues(source),
  );
  return { ...spec, resources };
}

/** Describes the resources for the plan, without their objects. */
export const initialResourcesForPlan = (rendered: readonly RenderedResourceEntry[]): RenderedResources[] =>
  rendered.map(({ name, digest, kinds, stages }) => ({ name, digest, kinds, stages }));

/** Uploads the rendered resources to the zone store, where the operation finds them by digest. */
export const uploadInitialResources = async (
  { s3 }: Pick<AwsClients, 's3'>,
  Bucket: string,
  rendered: readonly RenderedResourceEntry[],
  zone: string,
): Promise<void> => {
  const put = (Key: string, Body: string): Promise<unknown> =>
    s3.send(new PutObjectCommand({ Bucket, Key, Body, Metadata: FORMAT_METADATA }));
  await Promise.all(
    rendered.flatMap(({ digest, text }) => [
      put(renderedResourcesKey(digest), text),
      put(resourcesReceiptKey(zone, text), '{}'),
    ]),
  );
};
