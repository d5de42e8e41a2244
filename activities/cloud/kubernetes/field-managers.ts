/** Hands the fields that kubectl or Helm has applied to another field manager, as `kubectl apply --server-side` does. */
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

/** An empty set stands for the field itself, which is written as "." beside the fields within it. */
function union(one: FieldSet, other: FieldSet): FieldSet {
  const [isOneEmpty, isOtherEmpty] = [one, other].map((set) => Object.keys(set).length === 0);
  if (isOneEmpty !== isOtherEmpty) return { '.': {}, ...one, ...other };
  const both = Object.entries(other).map(
    ([key, set]) => [key, one[key] ? union(one[key], set) : set] as const,
  );
  return { ...one, ...Object.fromEntries(both) };
}
