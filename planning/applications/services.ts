/** Turns Kubernetes manifests into services, as a services file would define them. */
import { dirname, normalize } from 'node:path';
import { printWarning } from '../../connections/warnings.ts';
import { validateAll } from '../input/validate-all.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { autoscalerOf, type ServiceDeployment } from '../../domain/services/spec/deployment.ts';
import { readKubernetesManifests, type ObjectWithOrigin } from '../kubernetes-manifests/files.ts';
import { applicationObjects, isDeployment, labelOf, type ManifestObject } from './read.ts';
import { isReleaseSecret } from '../../domain/applications/charts.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { assertWellFormed, readDeployment } from './checks.ts';
import { bundleApplication } from './application.ts';
import { Digests } from './digests.ts';
import { MAX_INSTANCES } from '../../domain/services/spec/strategy.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { SERVICE_NAME } from '../../domain/discovery/keys.ts';
import { annotatedStrategyOf } from './annotated-strategy.ts';
import { describeWithoutDeployment, helmReleaseOf, leadingObject } from './members.ts';

export interface ManifestOptions {
  /** The default for objects that specify no namespace. */
  readonly namespace?: string | undefined;
  /** Without this option, manifests can be checked, but not applied. */
  readonly bundles?: {
    digestKey(): Promise<string>;
    add(digest: string, text: string, objects: readonly ManifestObject[]): void;
  };
}

type Written = Record<string, Record<string, unknown>>;

/** Returns `preferred` or `<name>-<namespace>`, whichever is valid and unused first, or else a name with a hash suffix. */
export function serviceNameFor(
  { name, namespace }: { readonly name: string; readonly namespace: string },
  isFree: (service: string) => boolean,
  preferred: string = name,
): string {
  const shortened = `${name.replaceAll('.', '-').replace(/^\d/, 'd$&').slice(0, 33)}-${sha256Hex(`${namespace}/${name}`).slice(0, 6)}`;
  return (
    [preferred, `${name}-${namespace}`].find(
      (one) => SERVICE_NAME.test(one) && one !== 'constructor' && isFree(one),
    ) ?? shortened
  );
}

/** One service for each Deployment, with its name if possible. */
export async function servicesInManifests(
  found: readonly ObjectWithOrigin[],
  file: string,
  options: ManifestOptions,
): Promise<Written> {
  const objects = applicationObjects(found, options.namespace ?? SERVICES_NAMESPACE);
  const services = new Map<string, ManifestObject>();
  for (const one of objects.filter(isDeployment)) {
    const place = { name: one.object.metadata.name, namespace: one.namespace };
    services.set(
      serviceNameFor(place, (name) => !services.has(name)),
      one,
    );
  }
  if (services.size > 0) return complete({}, objects, services, file, options);
  const first = leadingObject(objects, file);
  const release = helmReleaseOf(first);
  const { name } = first.object.metadata;
  const place = { name: name.toLowerCase().replaceAll(/[^a-z0-9.-]/g, '-'), namespace: first.namespace };
  const isName = typeof release === 'string' && SERVICE_NAME.test(release);
  const service = serviceNameFor(place, () => true, isName ? release : place.name);
  return completeWithoutDeployment({}, objects, service, file, options);
}

/** Replaces each path in `from` of a services file by what it names. */
export async function resolveManifestPaths(
  written: unknown,
  file: string,
  options: ManifestOptions,
): Promise<void> {
  const services = mapAt({ written }, 'written') as Written;
  const names = Object.keys(services).filter((name) => typeof services[name]?.['from'] === 'string');
  for (const [path, users] of Map.groupBy(names, (name) => normalize(String(services[name]?.['from'])))) {
    const objects = applicationObjects(
      await readKubernetesManifests(path, dirname(file)),
      options.namespace ?? SERVICES_NAMESPACE,
    );
    const deployments = objects.filter(isDeployment);
    if (deployments.length === 0 && users.length === 1) {
      await completeWithoutDeployment(services, objects, users[0] ?? '', file, options, true);
      continue;
    }
    const chosen = new Map(
      users.map((service) => {
        const named = deployments.filter(({ object }) => `-${object.metadata.name}`.endsWith(`-${service}`));
        const exact = named.filter(({ object }) => object.metadata.name === service);
        const [one] =
          [exact, named, users.length === 1 ? deployments : []].find(({ length }) => length === 1) ?? [];
        if (one) return [service, one];
        const has = deployments.map(({ object }) => object.metadata.name).join(', ') || 'none';
        const expected = `manifests with one Deployment of apps/v1, or with one whose name ends in "${service}"; they have ${has}`;
        throw new InvalidInput(file, [{ path: `${service}.from`, value: path, expected }]);
      }),
    );
    const taken = new Set(chosen.values());
    for (const one of deployments.filter((other) => !taken.has(other)))
      printWarning(`note: ${labelOf(one)} is applied as it is, because no service names it`);
    await complete(services, objects, chosen, file, options, true);
  }
}

const digestsFor = async (
  objects: readonly ManifestObject[],
  bundles: ManifestOptions['bundles'],
): Promise<Digests> =>
  new Digests(
    objects.some(({ object }) => object.kind === 'Secret') ? await bundles?.digestKey() : undefined,
    objects.some(({ object }) => isReleaseSecret(object)),
  );

/** Makes `service` stand for all the objects. */
async function completeWithoutDeployment(
  written: Written,
  objects: readonly ManifestObject[],
  service: string,
  file: string,
  { bundles }: ManifestOptions,
  isInServicesFile = false,
): Promise<Written> {
  const first = leadingObject(objects, file);
  const given = written[service] ?? {};
  if (given['num_instances'] !== undefined) {
    const value = given['num_instances'];
    const expected = 'no value: the manifests have no Deployment';
    throw new InvalidInput(file, [{ path: `${service}.num_instances`, value, expected }]);
  }
  assertWellFormed(objects);
  const { text, digest } = bundleApplication(objects, new Map(), await digestsFor(objects, bundles));
  bundles?.add(digest, text, objects);
  const from = describeWithoutDeployment(objects, first, { service, bundle: digest });
  written[service] = {
    ...given,
    num_instances: 1,
    from: { ...from, ...(isInServicesFile && { isInServicesFile }) },
  };
  return written;
}

/** Adds to each service what its Deployment says. The service's own keys take precedence. */
async function complete(
  written: Written,
  objects: readonly ManifestObject[],
  services: ReadonlyMap<string, ManifestObject>,
  file: string,
  { bundles }: ManifestOptions,
  isInServicesFile = false,
): Promise<Written> {
  assertWellFormed(objects);
  await validateAll(
    file,
    [...services.values()].map((deployment) => () => void readDeployment(deployment)),
  );
  const { text, deployments } = bundleApplication(objects, services, await digestsFor(objects, bundles));
  await validateAll(
    file,
    [...services].map(([service, deployment]) => () => {
      const from = deployments.get(service) as ServiceDeployment;
      const given = written[service] ?? {};
      const autoscaler = autoscalerOf(from);
      const value = given['num_instances'];
      if (autoscaler && value !== undefined)
        throw new InvalidInput(file, [
          {
            path: `${service}.num_instances`,
            value,
            expected: `no value: HorizontalPodAutoscaler "${autoscaler.name}" sets it`,
          },
        ]);
      bundles?.add(from.bundle, text, objects);
      const annotated = annotatedStrategyOf(deployment);
      const annotatedKeys = Object.keys(annotated).filter((key) => !(key in mapAt(given, 'strategy')));
      const merged = Object.keys(annotated).length > 0 && {
        strategy: { ...annotated, ...(given['strategy'] as object) },
      };
      const own = {
        ...(typeof value === 'number' && { replicas: value, overridesReplicas: true }),
        ...(annotatedKeys.length > 0 && { annotatedKeys }),
        ...(isInServicesFile && { isInServicesFile }),
      };
      // `from.replicas` is what counts. This number only has to be valid for a service.
      const replicas = Math.min(MAX_INSTANCES, from.replicas || 1);
      written[service] = { num_instances: replicas, ...given, ...merged, from: { ...from, ...own } };
    }),
  );
  return written;
}
