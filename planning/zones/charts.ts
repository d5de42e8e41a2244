/** Renders Helm charts at plan time, so the user approves plain objects and the cluster holds no Helm release. */
import { resolve } from 'node:path';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { BUILT_IN_APIS, apisDefinedByCrd } from '../../domain/zone/kubernetes/apis.ts';
import { type InitialResourceSource } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { HelmHook, ObjectsByHelmInstallPhase } from '../../domain/zone/kubernetes/resource-stages.ts';
import {
  documentsInHelmOutput,
  isRemoteChart,
  nameGenerator,
  runHelm,
} from '../kubernetes-manifests/helm.ts';
import {
  extractKubernetesObjects,
  type ObjectWithOrigin,
  type DocumentWithOrigin,
} from '../kubernetes-manifests/files.ts';
import { hookOf, hooksOfEvent } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { isSameSecret, secretValuesOf, type SecretValue } from '../../domain/zone/kubernetes/kept-values.ts';
import { isKubernetesSecret } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { findGeneratedValues, objectsIn, type GeneratedValues } from './generated-values.ts';
import { withServedSecrets, type LookupResult } from './lookup-server.ts';

export interface HelmSettings {
  /** Resolves the path of the `helm` binary. Called only if the zone has a chart. */
  readonly program: () => Promise<string>;
  readonly kubernetesVersion: string;
  /** Names of the entries that are already installed, which are rendered as by `helm upgrade`. */
  readonly upgrades?: readonly string[];
}

export type RenderedChart = ObjectsByHelmInstallPhase<ObjectWithOrigin> & Omit<GeneratedValues, 'documents'>;

/**
 * Renders what `helm install` or `helm upgrade` would apply, in Helm's install order.
 *
 * @param earlierApis APIs defined by earlier entries of `resources`, for `.Capabilities.APIVersions`
 * @throws {InvalidInput} with Helm's error message
 */
export async function renderChart(
  source: InitialResourceSource,
  folder: string,
  helm: HelmSettings,
  earlierApis: readonly string[] = [],
): Promise<RenderedChart> {
  const action = helm.upgrades?.includes(source.name) ? 'upgrade' : 'install';
  const apis = [...BUILT_IN_APIS, ...earlierApis];
  const render = (...options: string[]) =>
    template(source, folder, helm, [...apis.map((api) => `--api-versions=${api}`), ...options]);
  const all = await render('--include-crds');
  const templates = await render();
  // Find the end of crds/ by counting, because its files often contain "# Source:" lines of their own.
  const definitions = extractKubernetesObjects(all.slice(0, all.length - templates.length));
  // Helm installs crds/ before it renders the templates.
  const defined = definitions.flatMap(({ object }) => apisDefinedByCrd(object));
  apis.push(...defined);
  const installed = defined.length === 0 ? templates : await render();
  const objects = objectsIn(installed);
  const again = defined.length > 0 && objects.some(isKubernetesSecret) ? await render() : all;
  // Helm refuses objects of a kind that the server does not have.
  const served = [...apis, ...objects.map(({ apiVersion, kind }) => `${apiVersion}/${kind}`)];
  const { documents, ...generated } = await findGeneratedValues({
    namespace: source.namespace,
    action,
    installed: [installed, again],
    upgradeWith: (secrets) => upgradeWithLookup(source, folder, helm, served, secrets),
  });
  const applied = documents ?? (action === 'install' ? installed : await render('--is-upgrade'));
  return { definitions, ...inPhases(applied, source, action, generated.kept), ...generated };
}

function inPhases(
  documents: readonly DocumentWithOrigin[],
  { name, namespace }: InitialResourceSource,
  action: 'install' | 'upgrade',
  kept: readonly SecretValue[],
): ObjectsByHelmInstallPhase<ObjectWithOrigin> {
  const nameFor = nameGenerator(name);
  const holdsKeptValue = ({ object }: ObjectWithOrigin) =>
    secretValuesOf([object], namespace).some((one) => kept.some((other) => isSameSecret(one, other)));
  const hooksOf = (event: string): HelmHook<ObjectWithOrigin>[] =>
    hooksOfEvent(
      event,
      documents,
      ({ value }) => value,
      (document) => extractKubernetesObjects([document], nameFor),
      // The border reads a kept value only when it applies an object, so that Secret is updated in place.
    ).map((hook) =>
      action === 'upgrade' && hook.objects.some(holdsKeptValue) ? { ...hook, deleteBefore: false } : hook,
    );
  const ordinary = documents.filter(({ value }) => hookOf(value) === undefined);
  return {
    preInstall: hooksOf(`pre-${action}`),
    objects: extractKubernetesObjects(ordinary, nameFor),
    postInstall: hooksOf(`post-${action}`),
  };
}

const upgradeWithLookup = (
  source: InitialResourceSource,
  folder: string,
  helm: HelmSettings,
  apis: readonly string[],
  secrets: readonly SecretValue[],
): Promise<LookupResult<DocumentWithOrigin[]>> =>
  withServedSecrets({ kubernetesVersion: helm.kubernetesVersion, apis, secrets }, (env) =>
    template(source, folder, helm, ['--is-upgrade', '--dry-run=server', '--disable-openapi-validation'], env),
  );

/** Runs `helm template` and returns each document with the chart file that it came from. */
async function template(
  { name, namespace, chart = '', values = {} }: InitialResourceSource,
  folder: string,
  helm: HelmSettings,
  options: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<DocumentWithOrigin[]> {
  const where = isRemoteChart(chart) ? chart : resolve(folder, chart);
  const common = [`--namespace=${namespace}`, `--kube-version=${helm.kubernetesVersion}`, '--values=-'];
  const args = ['template', name, where, ...common, ...options];
  const input = stringifyExactJson(values);
  return documentsInHelmOutput(await runHelm(await helm.program(), args, { chart, env, input }));
}
