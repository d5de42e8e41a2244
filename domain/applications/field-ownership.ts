/** Changes one writer's fields of a Kubernetes object and leaves those of the others, as `managedFields` records them. */
import { isEqualJson } from '../hash.ts';
import { isRecord } from '../unknown-values.ts';

/** Kubernetes' `FieldsV1`: `f:NAME` is a field, `k:KEYS` and `v:VALUE` are items of a list, and `.` is the parent itself. */
export interface FieldSet {
  readonly [field: string]: FieldSet;
}

export interface Ownership {
  readonly own?: FieldSet | undefined;
  readonly others?: FieldSet | undefined;
}

/** An empty set stands for the field itself, which is written as "." beside the fields within it. */
export function unionOfFields(one: FieldSet, other: FieldSet): FieldSet {
  if (isWhole(one) !== isWhole(other)) return { '.': {}, ...one, ...other };
  const both = Object.entries(other).map(
    ([key, set]) => [key, one[key] ? unionOfFields(one[key], set) : set] as const,
  );
  return { ...one, ...Object.fromEntries(both) };
}

const isWhole = (set: FieldSet = {}): boolean => Object.keys(set).length === 0;
const within = ({ own, others }: Ownership, key: string): Ownership => ({
  own: own?.[key],
  others: others?.[key],
});
const keysOf = ({ own, others }: Ownership): string[] => Object.keys({ ...own, ...others });

/** The API server adds this key to a port that lacks it. */
const DEFAULT_KEYS = { protocol: 'TCP' };

function isItem(key: string, item: unknown): boolean {
  if (key.startsWith('v:')) return isEqualJson(JSON.parse(key.slice(2)), item);
  const fields = { ...DEFAULT_KEYS, ...(item as object) };
  return key.startsWith('k:') && isEqualJson(fields, { ...fields, ...(JSON.parse(key.slice(2)) as object) });
}

/** A field or item, with its key in a field set. */
type Part = readonly [key: string, value: unknown];

function partsOf(value: unknown, keys: readonly string[]): Part[] {
  return Array.isArray(value)
    ? value.map((item: unknown) => [keys.find((key) => isItem(key, item)) ?? JSON.stringify(item), item])
    : Object.entries(isRecord(value) ? value : {}).map(([name, field]) => [`f:${name}`, field]);
}

/** Adds the keys that only the live value has. Each stays before the wanted key that follows it, as an init container must. */
function inMergedOrder(liveKeys: readonly string[], wantedParts: readonly Part[]): Part[] {
  const parts = [...wantedParts];
  let next = parts.length;
  for (const key of liveKeys.toReversed()) {
    const at = parts.findIndex(([other]) => other === key);
    if (at === -1) parts.splice(next, 0, [key, undefined]);
    else next = at;
  }
  return parts;
}

const hasSameShape = (one: unknown, other: unknown): boolean =>
  Array.isArray(one) === Array.isArray(other) && isRecord(one) === isRecord(other);

/** Combines two maps or two lists part by part. `wanted` gives the order, and may have a key twice. */
function combine(
  live: unknown,
  wanted: unknown,
  keys: readonly string[],
  each: (live: unknown, wanted: unknown, key: string) => unknown,
): unknown {
  const liveParts = new Map(partsOf(live, keys));
  const wantedParts = partsOf(wanted, keys);
  const parts = inMergedOrder([...liveParts.keys()], wantedParts)
    .map(([key, part]) => [key.slice(2), each(liveParts.get(key), part, key)] as const)
    .filter(([, part]) => part !== undefined);
  return Array.isArray(live) ? parts.map(([, part]) => part) : Object.fromEntries(parts);
}

/** An item goes with the writer that has added it, even if another writer has set a field in it. */
const isRemovable = ({ others }: Ownership, key: string): boolean =>
  others === undefined || (key.startsWith('k:') && !isWhole(others) && !('.' in others));

/** What a forced server-side apply of `wanted` makes of `live`, before the API server adds its defaults. */
export function withFieldsApplied(live: unknown, wanted: unknown, owners: Ownership, key = ''): unknown {
  const keys = keysOf(owners);
  if (wanted === undefined && owners.own === undefined) return live;
  if (wanted === undefined && isRemovable(owners, key)) return undefined;
  if (live === undefined || wanted === null) return wanted;
  if (wanted !== undefined && !hasSameShape(live, wanted)) return wanted;
  const hasParts = keys.length > 0 || (isRecord(live) && !owners.own && !owners.others);
  if (!hasParts) return wanted ?? live;
  return combine(live, wanted, keys, (one, other, at) =>
    withFieldsApplied(one, other, within(owners, at), at),
  );
}

/**
 * True if `wanted` has an empty map or list in which the writer owns something now. Server-side apply makes that null, so a
 * change to `selfSigned: {}` is refused or lost. In `metadata`, null and empty mean the same.
 */
export function emptiesOwnField(wanted: unknown, own: FieldSet = {}): boolean {
  const keys = Object.keys(own).filter((key) => key !== '.');
  if (keys.length === 0 || !(Array.isArray(wanted) || isRecord(wanted))) return false;
  const parts = partsOf(wanted, keys).filter(([, part]) => part !== undefined);
  return (
    parts.length === 0 || parts.some(([key, part]) => key !== 'f:metadata' && emptiesOwnField(part, own[key]))
  );
}

/** `before`, with what other writers have added, changed and removed since. */
export function withFieldsUndone(
  live: unknown,
  before: unknown,
  [now, then]: readonly [now: Ownership, then: Ownership],
  key = '',
): unknown {
  if (!now.others && !then.others) return before;
  if (live === undefined) return then.own ? before : undefined;
  if (before === undefined && isRemovable(now, key)) return undefined;
  const keys = [now, then].flatMap(keysOf);
  if (keys.length === 0) return now.others ? live : before;
  if (!now.own && !then.own) return live;
  return combine(live, before, keys, (one, other, at) =>
    withFieldsUndone(one, other, [within(now, at), within(then, at)], at),
  );
}

/** The paths of the fields in `set` that `live` has, and that `result` lacks or has changed. */
export function lostFields(live: unknown, result: unknown, set: FieldSet, path = ''): string[] {
  const keys = Object.keys(set).filter((key) => key !== '.');
  if (live === undefined || isEqualJson(live, result)) return [];
  if (isWhole(set) || ('.' in set && result === undefined)) return path === '' ? [] : [path];
  const liveParts = new Map(partsOf(live, keys));
  const resultParts = new Map(partsOf(result, keys));
  return keys.flatMap((key) => {
    const name = key.startsWith('k:')
      ? Object.values(JSON.parse(key.slice(2)) as object).join('/')
      : key.slice(2);
    const inner = path === '' ? name : `${path}.${name}`;
    return lostFields(liveParts.get(key), resultParts.get(key), set[key] ?? {}, inner);
  });
}
