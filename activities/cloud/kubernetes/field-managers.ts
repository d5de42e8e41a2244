/** Reads which field manager owns what, and hands fields to another manager, as `kubectl apply --server-side` does. */
import {
  unionOfFields,
  withFieldsApplied,
  type FieldSet,
  type Ownership,
} from '../../../domain/applications/field-ownership.ts';
import { mapAt } from '../../../domain/applications/references.ts';
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';

export interface ManagedFields {
  readonly manager: string;
  readonly operation: 'Apply' | 'Update';
  readonly apiVersion: string;
  readonly subresource?: string;
  readonly fieldsV1?: FieldSet;
}

/** The managers that apply whole manifests. `kubectl edit`, `scale` and `label` have other names, and keep their fields. */
export const isInstaller = ({ manager, operation }: ManagedFields): boolean =>
  ['kubectl-client-side-apply', 'helm'].includes(manager) || (manager === 'kubectl' && operation === 'Apply');

/**
 * Server-side apply removes a field that has left the manifest only if no other manager has it. A manager's own
 * patches count as another manager.
 *
 * @returns the object's new `managedFields`, or `undefined` if there is nothing to take over
 */
export function withFieldsTakenOver(
  entries: readonly ManagedFields[],
  manager: string,
  isFormer = isInstaller,
): ManagedFields[] | undefined {
  const ofObject = entries.filter(({ subresource }) => !subresource);
  const own = ofObject.find((one) => one.manager === manager && one.operation === 'Apply');
  const installers = ofObject.filter((one) => isFormer(one) || (one.manager === manager && one !== own));
  const first = own ?? installers[0];
  // Fields can have other names in another version of the API.
  const taken = installers.filter(({ apiVersion }) => apiVersion === first?.apiVersion);
  if (first === undefined || taken.length === 0) return undefined;
  const fieldsV1 = [first, ...taken].map((one) => one.fieldsV1 ?? {}).reduce(unionOfFields);
  return [
    ...entries.filter((one) => one !== own && !taken.includes(one)),
    { ...first, manager, operation: 'Apply', fieldsV1 },
  ];
}

/** The name of the installer that has fields in an object, if any. */
export function installerOf(entries: readonly ManagedFields[]): 'kubectl' | 'Helm' | undefined {
  const installer = entries.find((one) => !one.subresource && isInstaller(one));
  return installer && (installer.manager === 'helm' ? 'Helm' : 'kubectl');
}

export const managersOf = ({ metadata }: KubernetesObject): readonly ManagedFields[] =>
  (metadata['managedFields'] ?? []) as readonly ManagedFields[];

export function ownershipOf(object: KubernetesObject, isOwn: (entry: ManagedFields) => boolean): Ownership {
  const fieldsOf = (own: boolean): FieldSet =>
    managersOf(object)
      .flatMap((one) => (isOwn(one) === own ? (one.fieldsV1 ?? []) : []))
      .reduce(unionOfFields, {});
  return { own: fieldsOf(true), others: fieldsOf(false) };
}

/** The object that an apply would leave, after `manager` has taken over the fields of the former managers. */
export function appliedLocally(
  live: KubernetesObject,
  wanted: KubernetesObject,
  manager: string,
  isFormer = isInstaller,
): KubernetesObject {
  const owners = ownershipOf(live, (one) => !one.subresource && (isFormer(one) || one.manager === manager));
  const object = withFieldsApplied(structuredClone(live), wanted, owners) as KubernetesObject;
  // No manager owns the defaults of a rolling update, but the API server refuses them beside another type of strategy.
  for (const path of ['spec.strategy', 'spec.updateStrategy']) {
    const { type = 'RollingUpdate', rollingUpdate } = mapAt(wanted, path);
    if (type !== 'RollingUpdate' && !rollingUpdate) delete mapAt(object, path)['rollingUpdate'];
  }
  return object;
}
