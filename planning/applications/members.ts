/** Describes an application without a Deployment, and recognizes its manifests when they are applied again. */
import { mapAt, podSpecIn } from '../../domain/applications/references.ts';
import { isBuiltIn } from '../../domain/applications/bundle.ts';
import { isCreateOnly } from '../../domain/applications/charts.ts';
import { hasNoDeployment, PLACEHOLDER_TEMPLATE } from '../../domain/services/spec/without-deployment.ts';
import { systemNamespaceProblem } from '../../domain/services/spec/namespace.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { DNS_LABEL } from '../../domain/kubernetes-names.ts';
import { needsAwsAccess } from '../../domain/objects/isolation.ts';
import {
  objectKey,
  podSpecSchema,
  type ApplicationMember,
  type ServiceDeployment,
} from '../../domain/services/spec/deployment.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { refusal, type ManifestObject } from './read.ts';

/** A service's spec is part of workflow histories, so it must stay small. */
const MAX_MEMBERS = 25;

const FIRST_KINDS = ['StatefulSet', 'DaemonSet'];

/** The objects that make up the application: its workloads and Services, or else what it has. Workloads come first. */
function mainObjects(objects: readonly ManifestObject[]): ManifestObject[] {
  const lasting = objects.filter(({ object }) => hookOf(object) === undefined);
  const rank = ({ object }: ManifestObject): number =>
    [FIRST_KINDS.includes(object.kind), Boolean(podSpecIn(object)), object.kind === 'Service', true].indexOf(
      true,
    );
  const groups = [
    lasting.filter(({ object }) => podSpecIn(object) ?? object.kind === 'Service'),
    lasting.filter(({ object }) => object.kind !== 'Namespace' && !isCreateOnly(object)),
    lasting,
  ];
  return (groups.find(({ length }) => length > 0) ?? []).toSorted((a, b) => rank(a) - rank(b));
}

/** The object that gives the application its namespace, and its default name. @throws {InvalidInput} if there is none */
export function leadingObject(objects: readonly ManifestObject[], file: string): ManifestObject {
  const main = mainObjects(objects);
  const first = main.find(({ namespace }) => systemNamespaceProblem(namespace) === undefined) ?? main[0];
  if (first === undefined)
    throw new InvalidInput(file, [
      { path: 'file', value: file, expected: 'manifests with an object that is not a Helm hook or test' },
    ]);
  const { namespace, object } = first;
  const expected = DNS_LABEL.test(namespace)
    ? systemNamespaceProblem(namespace)
    : 'at most 63 lower-case letters, digits and dashes';
  if (expected === undefined) return first;
  const path = object.metadata.namespace === undefined ? '--namespace' : 'metadata.namespace';
  throw refusal(first, path, namespace, expected);
}

function memberOf({ object, namespace }: ManifestObject): ApplicationMember {
  const { apiVersion, kind, metadata } = object;
  const pods = isBuiltIn(object) ? podSpecSchema.safeParse(podSpecIn(object)).data : undefined;
  const containers = pods?.containers.map(({ name, image }) => ({ name, image }));
  return { apiVersion, kind, name: metadata.name, namespace, ...(containers && { containers }) };
}

/** The `from` of the service that stands for the application. */
export const describeWithoutDeployment = (
  objects: readonly ManifestObject[],
  { namespace }: ManifestObject,
  { service, bundle }: { readonly service: string; readonly bundle: string },
): ServiceDeployment => ({
  bundle,
  after: [],
  application: service,
  name: service,
  namespace,
  template: PLACEHOLDER_TEMPLATE,
  objects: [],
  hasNoDeployment: true,
  members: mainObjects(objects).slice(0, MAX_MEMBERS).map(memberOf),
  ...(objects.some(({ object }) => needsAwsAccess(object)) && { usesAws: true as const }),
});

export const helmReleaseOf = ({ object }: ManifestObject): unknown =>
  mapAt(object, 'metadata.labels')['app.kubernetes.io/instance'];

/** A workload keeps its identity when it changes its kind, as from a Deployment to a StatefulSet. */
function identitiesOf({ from }: ServiceSpec): string[] {
  if (from === undefined) return [];
  const ofWorkload = ({ namespace, name }: { namespace: string; name: string }): string =>
    `workload ${namespace} ${name}`;
  return (
    from.members?.map((one) => (one.containers ? ofWorkload(one) : objectKey(one))) ?? [
      ofWorkload(from),
      ...from.objects.filter(({ role }) => role === 'service').map(objectKey),
    ]
  );
}

/**
 * True if `wanted` is another version of the application of `recorded`, and one of the two has no Deployment.
 *
 * @param hasObject tells by its `objectKey` whether the wanted manifests have an object
 */
export function continuesApplication(
  wanted: ServiceSpec,
  recorded: ServiceSpec,
  hasObject: (key: string) => boolean,
): boolean {
  if (!hasNoDeployment(wanted) && !hasNoDeployment(recorded)) return false;
  const identities = identitiesOf(wanted);
  return (
    identitiesOf(recorded).some((one) => identities.includes(one)) ||
    (recorded.from?.members ?? []).map(objectKey).some(hasObject)
  );
}
