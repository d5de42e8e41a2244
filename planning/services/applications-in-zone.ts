/** Reads a user's file for one zone, in which its Deployments may already have a service and an application. */
import { ClientError } from '../../connections/errors.ts';
import { serviceName } from '../../domain/discovery/values.ts';
import { parse } from '../../domain/input/parse.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { applicationOf, type ServiceDeployment } from '../../domain/services/spec/deployment.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { type UserDocument, documentName } from '../input/yaml-file.ts';
import { PendingBundles } from '../applications/bundles.ts';
import { isChart, refuseChartOptions, type ChartOptions } from '../charts/options.ts';
import { inputName, openServices, servicesFromDocument, type OpenedServices } from './read-services.ts';
import type { RequestDependencies } from '../sources.ts';
import { readZoneState, requireService } from '../zones/zone-state.ts';
import { serviceNameFor } from '../applications/services.ts';
import { withRecordedSettings } from '../applications/recorded-settings.ts';
import { deploymentSpecOf, hasNoDeployment } from '../../domain/services/spec/without-deployment.ts';
import { continuesApplication } from '../applications/members.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';

export interface FileInZone {
  readonly zoneState: ZoneState;
  readonly services: ServicesSpec;
  readonly bundles: PendingBundles;
  /** Set if the file holds Kubernetes manifests: the services that it defines, and the other services of their application. */
  readonly concerns?: readonly string[] | undefined;
}

interface ReadOptions extends ChartOptions {
  readonly zone?: string | undefined;
  readonly namespace?: string | undefined;
  readonly application?: string | undefined;
  /** A service that the file must have. */
  readonly service?: string;
}

/** @throws {InvalidInput} if the file is invalid. It is validated before the zone is read. */
export async function readFileInZone(
  sources: RequestDependencies,
  file: UserDocument,
  type: 'ApplyServices' | 'RollingServiceUpdate',
  options: ReadOptions,
): Promise<FileInZone> {
  const { zone, namespace, application, service: required } = options;
  if (application !== undefined) parse(serviceName, application, '--application');
  const bundles = new PendingBundles(sources);
  const { read, holdsManifests, chart } = await openInput(sources, file, options, bundles);
  const written = await read({ bundles, namespace });
  if (application !== undefined && !holdsManifests)
    throw new ClientError('usage', `Cannot use --application "${application}" with a services file`, {
      expectation: 'Kubernetes manifests',
    });
  // The names of services from Kubernetes manifests depend on the zone.
  if (required !== undefined && !holdsManifests) requireService(written, required, `"${documentName(file)}"`);
  const zoneState = await readZoneState(sources.context, zone, type);
  if (!Object.values(written).some(applicationOf)) return { zoneState, services: written, bundles };
  const hasObject = (key: string): boolean => bundles.ownsObject(key);
  const services = holdsManifests
    ? withRecordedSettings(
        inApplication(written, zoneState, application ?? chart?.owner, hasObject),
        zoneState,
        documentName(file),
      )
    : withApplications(written, zoneState);
  const [name] = Object.values(services).map(applicationOf);
  const others = Object.entries(zoneState.recorded).flatMap(([service, { spec }]) =>
    applicationOf(spec) === name ? service : [],
  );
  return {
    zoneState,
    services,
    bundles,
    concerns: holdsManifests ? [...new Set([...Object.keys(services), ...others])] : undefined,
  };
}

interface OpenedInput extends OpenedServices {
  /** Is filled in by `read`. */
  readonly chart?: { owner?: string | undefined };
}

async function openInput(
  sources: RequestDependencies,
  file: UserDocument,
  options: ReadOptions,
  bundles: PendingBundles,
): Promise<OpenedInput> {
  if (typeof file !== 'string' || !(await isChart(file))) {
    refuseChartOptions(options, typeof file === 'string' ? inputName(file) : file.name);
    return openServices(file);
  }
  if (options.service !== undefined)
    throw new ClientError('usage', `Cannot roll "${options.service}" from the chart "${file}"`, {
      expectation: `"service apply" with the chart and --only ${options.service}`,
    });
  const { servicesInChart } = await import('../charts/services.ts');
  const chart: OpenedInput['chart'] = {};
  const read: OpenedServices['read'] = async () => {
    const { written, owner } = await servicesInChart(sources, file, options, bundles);
    chart.owner = owner;
    return servicesFromDocument(written, file);
  };
  return { holdsManifests: true, read, chart };
}

const placeOf = ({ namespace, name }: Pick<ServiceDeployment, 'namespace' | 'name'>): string =>
  `${namespace}/${name}`;

/**
 * Names the services of Kubernetes manifests, and their application.
 *
 * @param hasObject tells by its `objectKey` whether the manifests have an object
 */
export function inApplication(
  written: ServicesSpec,
  zoneState: Pick<ZoneState, 'recorded'>,
  named: string | undefined,
  hasObject: (key: string) => boolean = () => false,
): ServicesSpec {
  const specs = Object.values(written);
  const recorded = Object.values(zoneState.recorded);
  const isKnown = recorded.some((one) => {
    const { from } = deploymentSpecOf(one) ?? {};
    return (
      from?.application &&
      specs.some((spec) => !hasNoDeployment(spec) && spec.from && placeOf(spec.from) === placeOf(from))
    );
  });
  const continued = recorded.find(
    ({ spec: before }) =>
      !isKnown &&
      applicationOf(before) &&
      specs.some((spec) => continuesApplication(spec, before, hasObject)),
  );
  const application = named ?? applicationOf(continued?.spec);
  return withApplications(withServiceNames(written, zoneState, application), zoneState, application);
}

/** The service keeps the name, and so the revisions, that the application's name leads to. */
function withoutDeploymentNamed(
  spec: ServiceSpec,
  from: ServiceDeployment,
  { recorded }: Pick<ZoneState, 'recorded'>,
  application: string | undefined,
): readonly [string, ServiceSpec] {
  const own = Object.keys(recorded)
    .filter((service) => application !== undefined && applicationOf(recorded[service]?.spec) === application)
    .toSorted();
  const service =
    own.find((one) => one === application) ??
    own[0] ??
    serviceNameFor({ ...from, name: application ?? from.name }, (name) => !Object.hasOwn(recorded, name));
  return [service, { ...spec, from: { ...from, name: service, application: service } }];
}

/**
 * A known Deployment keeps its service name. If a new Deployment's name is taken, its namespace is appended.
 *
 * @param application the application of the manifests, if it is known without their Deployments
 */
export function withServiceNames(
  services: ServicesSpec,
  { recorded }: Pick<ZoneState, 'recorded'>,
  application?: string,
): ServicesSpec {
  const known = new Map(
    Object.entries(recorded).flatMap(([service, one]) => {
      const { from } = deploymentSpecOf(one) ?? {};
      return from ? [[placeOf(from), service]] : [];
    }),
  );
  const entries = Object.entries(services).map(([written, spec]) => {
    if (spec.from?.hasNoDeployment) return withoutDeploymentNamed(spec, spec.from, { recorded }, application);
    const { name = '', namespace = '' } = spec.from ?? {};
    const isFree = (service: string): boolean => {
      if (service !== written && Object.hasOwn(services, service)) return false;
      const other = Object.hasOwn(recorded, service) ? recorded[service]?.spec : undefined;
      if (hasNoDeployment(other)) return applicationOf(other) === application;
      return other === undefined || (other.from === undefined && namespace === SERVICES_NAMESPACE);
    };
    const service =
      known.get(placeOf({ namespace, name })) ?? serviceNameFor({ name, namespace }, isFree, written);
    return [service, spec] as const;
  });
  return Object.fromEntries(entries);
}

/** If any service of a bundle belongs to an application, the whole bundle joins it. A new application gets an unused name. */
export function withApplications(
  services: ServicesSpec,
  { recorded }: Pick<ZoneState, 'recorded'>,
  named?: string,
): ServicesSpec {
  const taken = new Set(Object.values(recorded).map(({ spec }) => applicationOf(spec)));
  const result = { ...services };
  const released = Object.entries(services).filter(([, spec]) => applicationOf(spec));
  for (const group of Map.groupBy(released, ([, { from }]) => from?.bundle).values()) {
    const names = group.map(([service]) => service).toSorted();
    const current = names
      .map((service) => applicationOf(recorded[service]?.spec))
      .find((name) => name !== undefined);
    if (named !== undefined && current !== undefined && named !== current)
      throw new ClientError(
        'usage',
        `Cannot apply the manifests as "${named}": their Deployments belong to application "${current}"`,
        {
          expectation: `--application ${current}, or no --application`,
        },
      );
    const proposed = applicationOf(group[0]?.[1]) ?? '';
    const application =
      named ??
      current ??
      serviceNameFor(
        { name: proposed, namespace: group[0]?.[1].from?.namespace ?? '' },
        (name) => !taken.has(name),
      );
    taken.add(application);
    for (const [service, spec] of group)
      if (spec.from) result[service] = { ...spec, from: { ...spec.from, application } };
  }
  return result;
}
