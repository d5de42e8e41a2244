/** Turns a Helm chart into the services of an application. */
import { printWarning } from '../../connections/warnings.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  PLACEHOLDER_PREFIX,
  releaseSecret,
  type ChartCluster,
  type ChartRelease,
} from '../../domain/applications/charts.ts';
import { concealedPathsOf, concealedValuesOf, mapLeaves } from '../../domain/applications/concealed.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { DNS_LABEL, DNS_NAME } from '../../domain/kubernetes-names.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { ServiceDeployment } from '../../domain/services/spec/deployment.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { BUILT_IN_APIS } from '../../domain/zone/kubernetes/apis.ts';
import { decodeValue, secretValuesOf } from '../../domain/zone/kubernetes/kept-values.ts';
import type { PendingBundles } from '../applications/bundles.ts';
import { Digests } from '../applications/digests.ts';
import { isDeployment } from '../applications/read.ts';
import { serviceNameFor, servicesInManifests } from '../applications/services.ts';
import type { ObjectWithOrigin } from '../kubernetes-manifests/files.ts';
import type { RequestDependencies } from '../sources.ts';
import { readZoneState } from '../zones/zone-state.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { Chart } from './chart.ts';
import { renderConcealing, renderWithPlaceholders } from './looked-up-values.ts';
import { hasValues, reusesValues, type ChartOptions } from './options.ts';
import { renderRelease, type Rendering } from './render.ts';
import { ZoneLookups } from './zone-lookups.ts';

export interface ChartInZone extends ChartOptions {
  readonly zone?: string | undefined;
  readonly namespace?: string | undefined;
  readonly application?: string | undefined;
}

type Written = Record<string, Record<string, unknown>>;

export interface RenderedChart {
  readonly written: Written;
  /** The application that holds the chart's previous release, whichever objects that had. */
  readonly owner: string | undefined;
}

/** Renders a chart against a zone's cluster, for `servicesFromDocument`. @throws {InvalidInput} */
export function servicesInChart(
  sources: RequestDependencies,
  source: string,
  options: ChartInZone,
  bundles: PendingBundles,
): Promise<RenderedChart> {
  const helm = (): Promise<string> => sources.tool('helm');
  return Chart.use(source, options, helm, async (chart) => {
    const { release, namespace } = await placeOf(chart, options);
    const zoneState = await readZoneState(sources.context, options.zone, 'ApplyServices');
    const { zone } = zoneState;
    const application = options.application ?? applicationFor(zoneState, release, namespace);
    const lookups = new ZoneLookups(sources, { zone, application, release, namespace });
    const cluster = await lookups.describe();
    const { previous, isRestricted } = cluster;
    const owner = recordedOwner(cluster, zoneState, { ...options, release });
    // Manifests that were applied before count as the first revision.
    const isApplied = servicesIn(zoneState, namespace).some((one) => one.application === application);
    const after = previous?.revision ?? Number(isApplied);
    const reused = reusedValues(release, previous, options);
    const settings = { ...cluster, release, namespace, after, reused, find: lookups.find.bind(lookups) };
    const rendering = await (isRestricted ? renderWithPlaceholders : renderConcealing)(chart, settings);
    const digests = new Digests(await bundles.digestKey(), true);
    const record = releaseSecret(release, nextRelease(rendering, cluster, after, digests));
    const objects = [...rendering.objects, { object: record, origin: chart.label }];
    const written = await servicesInManifests(objects, chart.label, { namespace, bundles }).catch(
      (error: unknown) => Promise.reject(withoutConcealedValues(error, objects)),
    );
    const draft = String(valueAt(Object.values(written)[0], 'from.bundle'));
    const isDraft = isRestricted && hasPlaceholders(objects);
    const bundle = isDraft ? await bundles.upload(zone).then(() => lookups.complete(draft)) : draft;
    const complete = mapDeployments(written, (from) => ({
      ...withConcealedTemplate(from, objects, digests),
      ...(from.hasNoDeployment && { name: application }),
      application,
      bundle,
    }));
    return { written: complete, owner };
  });
}

/** Renders a chart as its installation in an empty cluster, for `validate`. */
export function servicesInChartOffline(
  source: string,
  options: ChartOptions,
  helm: { readonly program: () => Promise<string>; readonly kubernetesVersion: string },
): Promise<Written> {
  return Chart.use(source, options, helm.program, async (chart) => {
    const cluster = {
      kubernetesVersion: helm.kubernetesVersion,
      apis: BUILT_IN_APIS,
      find: async () => undefined,
    };
    const { objects } = await renderRelease(chart, {
      ...cluster,
      ...(await placeOf(chart, options)),
      after: 0,
    });
    return servicesInManifests(objects, chart.label, {});
  });
}

const MAX_RELEASE_NAME_LENGTH = 53;

async function placeOf(chart: Chart, options: ChartInZone): Promise<{ release: string; namespace: string }> {
  const { namespace = SERVICES_NAMESPACE, release = options.application ?? (await chart.name()) } = options;
  const issues = [
    ...(DNS_LABEL.test(namespace)
      ? []
      : [
          {
            path: '--namespace',
            value: namespace,
            expected: 'at most 63 lower-case letters, digits and dashes',
          },
        ]),
    ...(DNS_NAME.test(release) && release.length <= MAX_RELEASE_NAME_LENGTH
      ? []
      : [
          {
            path: '--release',
            value: release,
            expected: `at most ${MAX_RELEASE_NAME_LENGTH} lower-case letters, digits, dashes and dots`,
          },
        ]),
  ];
  if (issues.length > 0) throw new InvalidInput('the command', issues);
  return { release, namespace };
}

const servicesIn = ({ recorded }: ZoneState, namespace: string): ServiceDeployment[] =>
  Object.values(recorded).flatMap(({ spec: { from } }) => (from?.namespace === namespace ? from : []));

/** The application is named after the release, unless an application in another namespace has that name. */
function applicationFor(zoneState: ZoneState, release: string, namespace: string): string {
  const own = servicesIn(zoneState, namespace);
  const labelled = own.find(
    ({ template }) => template.metadata.labels['app.kubernetes.io/instance'] === release,
  );
  const all = Object.values(zoneState.recorded).map(({ spec }) => spec.from?.application);
  const nameIf = (isFree: (name: string) => boolean): string =>
    serviceNameFor({ name: release, namespace }, isFree);
  const isOwn = (name: string): boolean => own.some(({ application }) => application === name);
  if (isOwn(nameIf(isOwn))) return nameIf(isOwn);
  return labelled?.application ?? nameIf((name) => !all.includes(name));
}

/** @throws {ClientError} if the user names another application, which would share the release's objects */
function recordedOwner(
  { owner }: ChartCluster,
  { recorded }: ZoneState,
  { application, release }: ChartInZone,
): string | undefined {
  if (owner === undefined || !Object.values(recorded).some(({ spec }) => spec.from?.application === owner))
    return undefined;
  if ((application ?? owner) === owner) return owner;
  throw new ClientError(
    'usage',
    `Cannot apply the chart as "${application}": release "${release}" belongs to application "${owner}"`,
    { expectation: `--application ${owner}, or another --release` },
  );
}

function reusedValues(
  release: string,
  previous: ChartRelease | undefined,
  options: ChartOptions,
): object | undefined {
  if (previous === undefined || !reusesValues(options)) return undefined;
  if (previous.values === undefined)
    throw new ClientError(
      'usage',
      `Cannot reuse the values of release "${release}": they are kept only from and for users who may read Secrets`,
      { expectation: "all values with --values or --set, or --reset-values for the chart's defaults" },
    );
  if (!hasValues(options) && Object.keys(previous.values).length > 0)
    printWarning(
      `note: no values are given, so those of revision ${previous.revision} of "${release}" are used again`,
    );
  return previous.values;
}

/** The revision stays if the objects do, so that applying a chart twice changes nothing. */
function nextRelease(
  { objects, values }: Rendering,
  { previous, isRestricted }: ChartCluster,
  after: number,
  digests: Digests,
): ChartRelease {
  const digest = digests.keyed(objects.map(({ object }) => digests.of(object)));
  const kept = isRestricted && !isEqualJson(values, {}) ? undefined : values;
  return { revision: previous?.digest === digest ? after : after + 1, digest, values: kept };
}

const hasPlaceholders = (objects: readonly ObjectWithOrigin[]): boolean =>
  secretValuesOf(
    objects.map(({ object }) => object),
    '',
  ).some(({ value }) => decodeValue(value).includes(PLACEHOLDER_PREFIX));

const mapDeployments = (written: Written, change: (from: ServiceDeployment) => ServiceDeployment): Written =>
  Object.fromEntries(
    Object.entries(written).map(([service, spec]) => [
      service,
      { ...spec, from: change(spec['from'] as ServiceDeployment) },
    ]),
  );

/** A service's pod template is stored unencrypted, and is part of workflow histories. The border applies the bundle's. */
function withConcealedTemplate(
  from: ServiceDeployment,
  objects: readonly ObjectWithOrigin[],
  digests: Digests,
): ServiceDeployment {
  const paths = objects
    .filter((one) => isDeployment(one) && one.object.metadata.name === from.name)
    .flatMap(({ object }) => concealedPathsOf(object));
  const hide = (leaf: unknown, path: string): unknown =>
    typeof leaf === 'string' && paths.includes(path) ? `hidden-${digests.keyed(leaf).slice(0, 12)}` : leaf;
  return { ...from, template: mapLeaves(from.template, hide, 'spec.template') };
}

function withoutConcealedValues(error: unknown, objects: readonly ObjectWithOrigin[]): unknown {
  const values = objects.flatMap(({ object }) => concealedValuesOf(object)).map(String);
  if (!(error instanceof InvalidInput) || values.length === 0) return error;
  return new InvalidInput(
    error.what,
    error.issues.map(({ path, value, expected }) => ({
      path,
      expected,
      value: mapLeaves(value, (leaf) => (values.includes(String(leaf)) ? '(hidden)' : leaf)),
    })),
  );
}
