/** Turns Kubernetes manifests into services, as a services file would define them. */
import { dirname, normalize } from 'node:path';
import { printWarning } from '../../../connections/deprecation.ts';
import { InvalidInput, validateAll } from '../../../domain/errors.ts';
import { SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import { SERVICE_NAME_PATTERN } from '../../../domain/services/spec/attributes.ts';
import { autoscalerOf } from '../../../domain/services/spec/deployment.ts';
import { readKubernetesManifests, type ObjectWithOrigin } from '../../zones/manifest-files.ts';
import { Application } from './application.ts';
import { applicationObjects, isDeployment, labelOf, refusal, type ManifestObject } from './read.ts';
import { mapAt } from './references.ts';
import { assertWellFormed } from './checks.ts';

export interface ManifestOptions {
  /** For objects that name none. */
  readonly namespace?: string | undefined;
  /** Without it, manifests can be checked, but not applied. */
  readonly bundles?: { digestKey(): Promise<string>; add(digest: string, text: string): void };
}

type Written = Record<string, Record<string, unknown>>;

/** One service for each Deployment, with its name. */
export async function servicesInManifests(
  found: readonly ObjectWithOrigin[],
  file: string,
  options: ManifestOptions,
): Promise<Written> {
  const objects = applicationObjects(found, options.namespace ?? SERVICES_NAMESPACE);
  const services = new Map<string, ManifestObject>();
  for (const one of objects.filter(isDeployment)) {
    const { name } = one.object.metadata;
    if (!SERVICE_NAME_PATTERN.test(name) || services.has(name))
      throw refusal(
        one,
        'metadata.name',
        name,
        'a name that no other Deployment has, of at most 40 letters, digits and dashes; a services file with "from" can give the service another',
      );
    services.set(name, one);
  }
  if (services.size === 0)
    throw new InvalidInput(file, [
      { path: 'file', value: file, expected: 'manifests with a Deployment of apps/v1' },
    ]);
  return complete({}, objects, services, file, options);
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
    await complete(services, objects, chosen, file, options);
  }
}

/** Adds to each service what its Deployment says. The service's own keys take precedence. */
async function complete(
  written: Written,
  objects: readonly ManifestObject[],
  services: ReadonlyMap<string, ManifestObject>,
  file: string,
  { bundles }: ManifestOptions,
): Promise<Written> {
  assertWellFormed(objects);
  const key = objects.some(({ object }) => object.kind === 'Secret') ? await bundles?.digestKey() : undefined;
  const application = new Application(objects, services, key);
  await validateAll(
    file,
    [...services].map(([service, deployment]) => () => {
      const { from, bundle, replicas, strategy } = application.serviceOf(deployment);
      const given = written[service] ?? {};
      const [autoscaler, value] = [autoscalerOf(from), given['num_instances']];
      if (autoscaler && value !== undefined)
        throw new InvalidInput(file, [
          {
            path: `${service}.num_instances`,
            value,
            expected: `no value: HorizontalPodAutoscaler "${autoscaler.name}" sets it`,
          },
        ]);
      bundles?.add(from.bundle, bundle);
      const merged = Object.keys(strategy).length > 0 && {
        strategy: { ...strategy, ...(given['strategy'] as object) },
      };
      written[service] = { num_instances: replicas, ...given, ...merged, from };
    }),
  );
  return written;
}
