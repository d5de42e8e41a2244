import type { BundledObject } from '../../domain/applications/bundle.ts';
import { referencesOf } from '../../domain/applications/references.ts';
import type { ReleaseRequest } from '../../domain/applications/release.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';

/** The bundle indices of the objects that a release applies, apart from its Deployments and hooks. */
export function indicesInScope(
  { scope, deployments }: ReleaseRequest,
  bundle: readonly BundledObject[],
): number[] {
  if (scope === 'routing') return [];
  const released = new Set(deployments.map(({ namespace, name }) => `${namespace} ${name}`));
  const read = new Set(
    bundle
      .filter(
        ({ role, namespace, content }) =>
          role === 'deployment' && released.has(`${namespace} ${content.metadata.name}`),
      )
      .flatMap(({ namespace, content }) =>
        [...referencesOf(content)].map((reference) => `${namespace} ${reference}`),
      ),
  );
  const hasDeployments = bundle.some(({ role }) => role === 'deployment');
  const isInScope = ({ role, namespace, content }: BundledObject): boolean =>
    role === 'copy'
      ? !hasDeployments || read.has(`${namespace} ${content.kind} ${content.metadata.name}`)
      : role === undefined && scope === 'application' && hookOf(content) === undefined;
  return bundle.flatMap((one, index) => (isInScope(one) ? index : []));
}
