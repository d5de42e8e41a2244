/** Prepares a namespace for a service's pods: the border's permissions there, and the marker that points at the namespace. */
import { canonicalJson, sha256Hex } from '../../../domain/hash.ts';
import { OPERATORS_GROUP } from '../../../domain/machines/zone-worker.ts';
import { namespaceMarker } from '../../../domain/services/kubernetes/namespace-marker.ts';
import { SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import { rbacPolicyRule, SERVICE_NAMESPACE_RULES } from '../../../domain/zone/kubernetes/border-rights.ts';
import type { ObjectRef } from '../../../domain/zone/kubernetes/initial-resources.ts';
import type { AppliedObjects } from './applied-objects.ts';
import type { ObjectWithContent } from './bundles.ts';
import { markerOf } from '../../application/markers.ts';
import { BORDER_ROLE } from './conversion.ts';

export const namespaceRef = (name: string): ObjectRef => ({ apiVersion: 'v1', kind: 'Namespace', name });

function borderRoleIn(namespace: string): ObjectWithContent[] {
  if (namespace === SERVICES_NAMESPACE) return [];
  const [apiGroup, name] = ['rbac.authorization.k8s.io', BORDER_ROLE];
  const apiVersion = `${apiGroup}/v1`;
  return [
    { kind: 'Role', rules: SERVICE_NAMESPACE_RULES.map(rbacPolicyRule) },
    {
      kind: 'RoleBinding',
      roleRef: { apiGroup, kind: 'Role', name },
      subjects: [{ apiGroup, kind: 'Group', name: OPERATORS_GROUP }],
    },
  ].map((fields) => ({
    apiVersion,
    kind: fields.kind,
    name,
    namespace,
    digest: sha256Hex(canonicalJson(fields)).slice(0, 12),
    content: { apiVersion, metadata: { name }, ...fields },
  }));
}

/** Creates the namespace if it is missing, and the marker with these annotations. */
export async function enterNamespace(
  objects: AppliedObjects,
  name: string,
  annotations: Readonly<Record<string, string>>,
): Promise<void> {
  const { api, service } = objects;
  await api.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }, name);
  for (const object of borderRoleIn(name)) await objects.apply(object);
  const marker = namespaceMarker(service, name, (await objects.read(namespaceRef(name)))?.metadata.uid ?? '');
  const metadata = { ...marker.metadata, annotations };
  await api.create({ ...marker, metadata }, SERVICES_NAMESPACE);
  await api.patch(markerOf(service), { metadata });
}

export async function leaveNamespace(objects: AppliedObjects, name: string): Promise<void> {
  for (const object of borderRoleIn(name)) await objects.release(object);
  await objects.api.remove(markerOf(objects.service));
}
