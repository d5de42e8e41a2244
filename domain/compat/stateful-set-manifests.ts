/** Plans for services from Kubernetes manifests that run as StatefulSets: in 0.4.0, and in zones with older images. */
import { InvalidInput } from '../errors.ts';
import { SERVICES_NAMESPACE } from '../services/kubernetes/objects.ts';
import type { ServiceSpec } from '../services/spec/service.ts';
import type { Generation } from '../services/state/record.ts';
import { autoscalerOf, findObject } from '../services/spec/deployment.ts';
import {
  serviceObjectsSchema,
  type ListedObject,
  type ServiceObjects,
} from '../resources/service-objects.ts';
import { printable } from '../text/printable.ts';

export interface FormerObjects {
  /** The objects of the manifests that were applied last. */
  readonly former?: ServiceObjects;
}

export const formerObjectsOf = (specified: ServiceSpec | undefined): FormerObjects =>
  specified?.from && !specified.from.application
    ? { former: serviceObjectsSchema.parse(specified.from) }
    : {};

/** A service that has become a Deployment stays a Deployment, even after a rollback to a revision of 0.4.0. */
export function withCurrentApplication(spec: ServiceSpec, current: ServiceSpec | undefined): ServiceSpec {
  const [{ from }, application] = [spec, current?.from?.application];
  if (from === undefined || from.application !== undefined || application === undefined) return spec;
  const replicas = spec.num_instances === 'all' ? undefined : spec.num_instances;
  return { ...spec, from: { ...from, application, replicas, isTemplateOnly: true } };
}

/** Plans count an autoscaled generation at its minimum. Otherwise each scaling would invalidate an approval. */
export const withNominalCounts = (
  generations: readonly Generation[],
  specified: ServiceSpec | undefined,
): readonly Generation[] =>
  autoscalerOf(specified?.from)
    ? generations.map((one) => ({ ...one, count: one.count && Number(specified?.num_instances) }))
    : generations;

/** The border may run pods in a service's namespace. In a system namespace, that permission would make it a cluster admin. */
export const systemNamespaceProblem = (namespace: string): string | undefined =>
  /^kube-(system|public|node-lease)$/.test(namespace)
    ? 'an application\'s namespace; install cluster add-ons with "resources" in the zone file'
    : undefined;

/** @throws {InvalidInput} for a system namespace, or if a running service would move to another */
export function assertUsableNamespace(
  service: string,
  spec: ServiceSpec,
  specified: ServiceSpec = spec,
): void {
  const [value, current] = [
    spec.from?.namespace ?? SERVICES_NAMESPACE,
    specified.from?.namespace ?? SERVICES_NAMESPACE,
  ];
  const moved = `"${current}", where it runs. To move it, give the service another name, or remove it first`;
  const expected = value === current ? systemNamespaceProblem(value) : moved;
  if (expected !== undefined)
    throw new InvalidInput(`service "${service}"`, [{ path: 'namespace', value, expected }]);
}

type NamedService = readonly [service: string, spec: ServiceSpec];

/** Sorts services by name, but each after the services that it calls, because it may not get ready without them. */
export function inStartOrder(services: readonly NamedService[]): NamedService[] {
  const waiting = new Map(services.toSorted(([a], [b]) => (a < b ? -1 : 1)));
  const take = (service: string): NamedService[] => {
    const spec = waiting.get(service);
    waiting.delete(service);
    return spec ? [...(spec.from?.after ?? []).flatMap(take), [service, spec]] : [];
  };
  return [...waiting.keys()].flatMap(take);
}

export const droppedObjects = (
  wanted: ServiceObjects | undefined,
  former: ServiceObjects | undefined,
): ListedObject[] => former?.objects.filter((one) => !findObject(wanted, one)) ?? [];

export function objectChangeLines(
  wanted: ServiceObjects | undefined,
  former: ServiceObjects | undefined,
): string[] {
  const [dropped, autoscaler] = [droppedObjects(wanted, former), autoscalerOf(wanted)];
  const line = (verb: string, objects: readonly ListedObject[] = [], remark = ''): string[] => {
    const names = objects
      .filter(({ role }) => role !== 'copy')
      .map(
        ({ kind, namespace, name }) =>
          `${kind} ${namespace === (wanted ?? former)?.namespace || namespace === SERVICES_NAMESPACE ? '' : `${namespace}/`}${name}`,
      );
    return names.length === 0 ? [] : [`${verb.padEnd(11)}${printable(names.join(', '))}${remark}`];
  };
  return [
    ...(wanted ? [`namespace  ${wanted.namespace}`] : []),
    ...line(
      'apply',
      wanted?.objects.filter((one) => findObject(former, one)?.digest !== one.digest),
    ),
    ...line(
      'delete',
      dropped.filter(({ keep }) => !keep),
      ', unless another service uses them',
    ),
    ...line(
      'leave',
      dropped.filter(({ keep }) => keep),
      ', which may hold data',
    ),
    ...line(
      'scaled by',
      autoscaler && [autoscaler],
      '; the numbers above are its minimum, and no instance that it added is lost',
    ),
  ];
}

export interface PodCheck {
  readonly refusal?: string | undefined;
  /** True if the cluster has a Deployment with this name. */
  readonly exists: boolean;
}
