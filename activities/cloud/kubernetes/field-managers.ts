/** Hands the fields that kubectl or Helm has applied to another field manager, as `kubectl apply --server-side` does. */
import { isRecord } from '../../../domain/applications/references.ts';

interface FieldSet {
  readonly [field: string]: FieldSet;
}

export interface ManagedFields {
  readonly manager: string;
  readonly operation: 'Apply' | 'Update';
  readonly apiVersion: string;
  readonly subresource?: string;
  readonly fieldsV1?: FieldSet;
}

/** The managers that apply whole manifests. `kubectl edit`, `scale` and `label` have other names, and keep their fields. */
const isInstaller = ({ manager, operation }: ManagedFields): boolean =>
  ['kubectl-client-side-apply', 'helm'].includes(manager) || (manager === 'kubectl' && operation === 'Apply');

/**
 * Server-side apply removes a field that has left the manifest only if no other manager has it.
 *
 * @returns the object's new `managedFields`, or `undefined` if no installer has fields in it
 */
export function withFieldsTakenOver(
  entries: readonly ManagedFields[],
  manager: string,
): ManagedFields[] | undefined {
  const ofObject = entries.filter(({ subresource }) => !subresource);
  const own = ofObject.find((one) => one.manager === manager && one.operation === 'Apply');
  const installers = ofObject.filter(isInstaller);
  const first = own ?? installers[0];
  // Fields can have other names in another version of the API.
  const taken = installers.filter(({ apiVersion }) => apiVersion === first?.apiVersion);
  if (first === undefined || taken.length === 0) return undefined;
  const fieldsV1 = [first, ...taken].map((one) => one.fieldsV1 ?? {}).reduce(union);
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

/** Removes the fields that only kubectl, Helm or `manager` own. A list that they partly own is removed entirely. */
export function withoutInstalledFields(
  object: object,
  entries: readonly ManagedFields[],
  manager: string,
): object {
  const installed = entries.filter(
    (one) => !one.subresource && (isInstaller(one) || one.manager === manager),
  );
  const fieldsOf = (some: readonly ManagedFields[]): FieldSet =>
    some.map((one) => one.fieldsV1 ?? {}).reduce(union, {});
  return without(object, fieldsOf(installed), fieldsOf(entries.filter((one) => !installed.includes(one))));
}

function without(object: object, owned: FieldSet, ofOthers: FieldSet | undefined): object {
  const entries = Object.entries(object).flatMap(([key, value]: [string, unknown]) => {
    const [within, shared] = [owned[`f:${key}`], ofOthers?.[`f:${key}`]];
    if (within === undefined) return [[key, value]];
    if (!isRecord(value) || !Object.keys(within).some((field) => field.startsWith('f:')))
      return shared ? [[key, value]] : [];
    const rest = without(value, within, shared);
    return Object.keys(rest).length === 0 ? [] : [[key, rest]];
  });
  return Object.fromEntries(entries) as object;
}

/** An empty set stands for the field itself, which is written as "." beside the fields within it. */
function union(one: FieldSet, other: FieldSet): FieldSet {
  const [isOneEmpty, isOtherEmpty] = [one, other].map((set) => Object.keys(set).length === 0);
  if (isOneEmpty !== isOtherEmpty) return { '.': {}, ...one, ...other };
  const both = Object.entries(other).map(
    ([key, set]) => [key, one[key] ? union(one[key], set) : set] as const,
  );
  return { ...one, ...Object.fromEntries(both) };
}
