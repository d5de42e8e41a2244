/** Renders the objects that `helm upgrade --install` would apply. */
import { CREATE_ONLY_ANNOTATION, type Lookup } from '../../domain/applications/charts.ts';
import { FIELD_MANAGER } from '../../domain/applications/bundle.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { apisDefinedByCrd } from '../../domain/zone/kubernetes/apis.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { isKubernetesSecret } from '../../domain/zone/kubernetes/resource-secrets.ts';
import {
  extractKubernetesObjects,
  withoutNulls,
  type DocumentWithOrigin,
  type ObjectWithOrigin,
} from '../kubernetes-manifests/files.ts';
import { withData } from '../applications/read.ts';
import type { Chart, RenderSettings } from './chart.ts';
import { nameGenerator } from '../kubernetes-manifests/helm.ts';

export interface ClusterSettings extends RenderSettings {
  readonly find: (lookup: Lookup) => Promise<KubernetesObject | undefined>;
}

export interface Rendering {
  readonly objects: readonly ObjectWithOrigin[];
  readonly values: object;
}

export const withAnnotation = (one: ObjectWithOrigin, key: string, value: string): ObjectWithOrigin => {
  const { object } = one;
  const annotations = { ...mapAt(object, 'metadata.annotations'), [key]: value };
  return { ...one, object: { ...object, metadata: { ...object.metadata, annotations } } };
};

const objectsOf = (documents: readonly DocumentWithOrigin[], release: string): ObjectWithOrigin[] =>
  extractKubernetesObjects(
    documents.map((one) => ({ ...one, value: withoutNulls(one.value) })),
    nameGenerator(release),
  );

/** False for a Secret that a user or a controller provides in place of the chart's. */
const isFromRelease = ({ metadata }: KubernetesObject): boolean =>
  ((metadata['managedFields'] ?? []) as { manager: string }[]).some(({ manager }) =>
    ['helm', FIELD_MANAGER].includes(manager),
  );

export async function renderRelease(chart: Chart, given: ClusterSettings): Promise<Rendering> {
  const definitions = await definitionsOf(chart, given);
  // Helm installs crds/ before it renders the templates.
  const apis = [...given.apis, ...definitions.flatMap(({ object }) => apisDefinedByCrd(object))];
  const read = new Set<string>();
  const volumes = new Set<unknown>();
  const find: ClusterSettings['find'] = async (lookup) => {
    if (!given.apis.includes(`${lookup.apiVersion}/${lookup.kind}`)) return undefined;
    const found = await given.find(lookup);
    if (found?.kind === 'Secret' && lookup.namespace === given.namespace && isFromRelease(found))
      read.add(lookup.name);
    if (found?.kind === 'PersistentVolumeClaim') volumes.add(`pvc-${String(found.metadata['uid'])}`);
    return found;
  };
  const settings = { ...given, apis, find };
  const { objects, values } = await renderTemplates(chart, settings);
  const all = [
    ...(await omittedSecrets(chart, settings, objects, read)),
    ...objects.map((one) => withoutProvisionedVolume(one, volumes)),
  ];
  const created = definitions.map((one) => withAnnotation(one, CREATE_ONLY_ANNOTATION, 'true'));
  return { objects: [...created, ...(await withInstalledHookSecrets(chart, all, settings))], values };
}

/** Helm skips a definition that exists, so the first of each name counts. */
async function definitionsOf(chart: Chart, settings: ClusterSettings): Promise<ObjectWithOrigin[]> {
  if (!(await chart.hasDefinitions())) return [];
  const all = objectsOf(await chart.definitions(settings), settings.release);
  const byName = Map.groupBy(all, ({ object: { kind, metadata } }) =>
    [kind, metadata.namespace, metadata.name].join(),
  );
  return [...byName.values()].flatMap((same) => same.slice(0, 1));
}

/**
 * Some charts copy the name of the volume that was provisioned for a claim. The claim keeps that field anyway, and in a
 * new zone it would wait forever for that volume.
 */
function withoutProvisionedVolume(one: ObjectWithOrigin, volumes: ReadonlySet<unknown>): ObjectWithOrigin {
  const { volumeName, ...spec } = mapAt(one.object, 'spec');
  const isBound = one.object.kind === 'PersistentVolumeClaim' && volumes.has(volumeName);
  return isBound ? { ...one, object: { ...one.object, spec } } : one;
}

async function renderTemplates(chart: Chart, settings: ClusterSettings): Promise<Rendering> {
  const { documents, hooks, values } = await chart.render(settings);
  // A test need not be a valid object.
  const lasting = hooks.filter(({ value }) => !hookOf(value)?.events.every((one) => one.startsWith('test')));
  return { objects: objectsOf([...documents, ...lasting], settings.release), values };
}

const isSecretIn = (namespace: string, { object }: ObjectWithOrigin): boolean =>
  isKubernetesSecret(object) && (object.metadata.namespace ?? namespace) === namespace;

async function withLiveData(
  one: ObjectWithOrigin,
  { find, namespace }: ClusterSettings,
): Promise<ObjectWithOrigin> {
  const { stringData: _stringData, ...object } = one.object;
  const live = await find({ apiVersion: 'v1', kind: 'Secret', namespace, name: object.metadata.name });
  return live ? { ...one, object: { ...object, data: mapAt(live, 'data') } } : one;
}

/**
 * Some charts render a Secret only while it does not exist. It must stay among the objects, or the release would delete it,
 * and a new zone would lack it.
 *
 * @param read the names of the release's own Secrets that the chart has found
 */
async function omittedSecrets(
  chart: Chart,
  settings: ClusterSettings,
  objects: readonly ObjectWithOrigin[],
  read: ReadonlySet<string>,
): Promise<ObjectWithOrigin[]> {
  const { namespace } = settings;
  const written = objects
    .filter((one) => isSecretIn(namespace, one))
    .map(({ object }) => object.metadata.name);
  const missing = [...read].filter((name) => !written.includes(name));
  if (missing.length === 0) return [];
  const find: ClusterSettings['find'] = async (lookup) =>
    lookup.kind === 'Secret' && missing.includes(lookup.name) ? undefined : settings.find(lookup);
  // A chart that fails without a Secret expects another tool to create it.
  const installed = await renderTemplates(chart, { ...settings, after: 0, find }).catch((error: unknown) => {
    if (error instanceof InvalidInput) return undefined;
    throw error;
  });
  const omitted = (installed?.objects ?? []).filter(
    (one) => isSecretIn(namespace, one) && missing.includes(one.object.metadata.name),
  );
  return Promise.all(omitted.map((one) => withLiveData(one, settings)));
}

/**
 * An upgrade leaves the Secret of an installation hook as it is. The pods' copies and a new zone must get those values too.
 * An installation after a failed or removed one keeps only the generated values, so that the user can correct the others.
 */
async function withInstalledHookSecrets(
  chart: Chart,
  objects: readonly ObjectWithOrigin[],
  settings: ClusterSettings,
): Promise<ObjectWithOrigin[]> {
  let again: Promise<Rendering> | undefined;
  const withKeptValues = async (one: ObjectWithOrigin): Promise<ObjectWithOrigin> => {
    const events = hookOf(one.object)?.events.join() ?? '';
    if (!isSecretIn(settings.namespace, one) || !/install/.test(events) || /upgrade/.test(events)) return one;
    const live = await withLiveData(one, settings);
    if (live === one || settings.after > 0) return live;
    const twin = (await (again ??= renderTemplates(chart, settings))).objects.find(
      (other) =>
        isSecretIn(settings.namespace, other) && other.object.metadata.name === one.object.metadata.name,
    );
    const first = dataOf(one);
    const second = dataOf(twin ?? one);
    const former = dataOf(live);
    const kept = Object.entries(former).filter(([key]) => first[key] !== second[key]);
    return { ...live, object: { ...live.object, data: { ...first, ...Object.fromEntries(kept) } } };
  };
  return Promise.all(objects.map(withKeptValues));
}

const dataOf = (one: ObjectWithOrigin): Record<string, unknown> => mapAt(withData(one), 'data');
