/** Describes the resources that a run left, by kind, step and name instead of by id, so that runs can be compared. */
import type { InventoryItem } from '../../../sandbox/aws/proxy/inventory.ts';

/** One line per resource, sorted. Two equal lines mean two resources. */
export type EndState = readonly string[];

/** Resources that a run may leave: records, logs, manifests of destroyed zones, and those shared by all zones. */
export const MAY_STAY = /"kind":"(s3-prefix|delegation-set|kms-key)"/;

/** Values that differ in every run: AWS ids, hashes and addresses. */
const RUN_SPECIFIC: readonly (readonly [RegExp, string])[] = [
  [/\b[a-z]+-[0-9a-f]{17}\b/g, '<id>'],
  [/\b[0-9a-f]{32,64}\b/g, '<hash>'],
  [/(bake-[a-z0-9-]+?)-[0-9a-f]{8}\b/g, '$1-<hash>'],
  [/\.[0-9a-f]{8}\b/g, '.<run>'],
  // Each attempt takes its own snapshot.
  [/\/\d+-\d+-[0-9a-f]{8}\//g, '/<attempt>/'],
  [/\bAROA[A-Z0-9]{17}\b/g, '<id>'],
  [/\b\d{1,3}(\.\d{1,3}){3}\b/g, '<address>'],
];

/** These tags legitimately differ between runs. Other tests check the recipe digest. */
const IGNORED_TAGS = new Set(['zonewright:attempt', 'zonewright:recipe-digest']);

/** The number of objects under these prefixes depends on how the run went, not on its end state. */
const NOT_COUNTED = /\/(bakes|zones|machines)\//;

/** Replaces run-specific values with placeholders. `own` lists this run's names, such as its workflow id. */
export function maskRunSpecific(text: string, own: readonly string[] = []): string {
  const named = own.reduce((all, word) => all.replaceAll(word, '<own>'), text);
  return RUN_SPECIFIC.reduce((all, [pattern, word]) => all.replaceAll(pattern, word), named);
}

/** A zone without a manifest, for tests of `zone wipe`. */
export const LOST_ZONE = 'zone14';

/**
 * Only the first run creates these prefixes: content-addressed objects, the index of operation records, the environment's
 * record, the marker that detects a restore of Temporal's database, and a wiped zone's fence.
 */
const CREATED_ONCE = new RegExp(`^[^/]+/(services|operations/[.](by-end|temporal)|zones/${LOST_ZONE})?$`);

/** A director uploads its audit log on a timer, so a short run may or may not leave one. */
const isAuditLog = ({ kind, id }: InventoryItem): boolean => kind === 's3-prefix' && id.includes('/audit/');

/** The account's first zone creates these for all zones, so they count as part of the end state even if they existed. */
const SHARED = new Set(['delegation-set', 'kms-key']);

/** Lists the resources that a run added (`+`) and removed (`-`). */
export function endState(
  before: readonly InventoryItem[],
  after: readonly InventoryItem[],
  own: readonly string[] = [],
): EndState {
  const byKey = (items: readonly InventoryItem[]) => new Map(items.map((item) => [keyOf(item), item]));
  const old = byKey(before);
  const now = byKey(after);
  const steps = new Map(after.map((item) => [item.id, stepOf(item)]));
  // Later runs overwrite documents, but each run writes its own operation records.
  const rewritten = ({ kind, id }: InventoryItem) =>
    kind === 's3-prefix' && !id.includes('/operations/') && own.some((word) => id.includes(word));
  const added = after.filter(
    (item) =>
      !CREATED_ONCE.test(item.id) &&
      !isAuditLog(item) &&
      (!old.has(keyOf(item)) || SHARED.has(item.kind) || rewritten(item)),
  );
  const gone = before.filter((item) => !now.has(keyOf(item)));
  return [
    ...added.map((item) => `+ ${lineOf(item, steps, own)}`),
    ...gone.map((item) => `- ${lineOf(withoutOperationTag(item), steps, own)}`),
  ].toSorted();
}

/** Drops the operation tag of a removed resource, which any earlier operation may have created. */
const withoutOperationTag = ({
  tags: { 'zonewright:operation': _maker, ...tags },
  ...item
}: InventoryItem) => ({
  ...item,
  tags,
});

const keyOf = ({ kind, id, parent = '' }: InventoryItem): string => `${kind} ${id} ${parent}`;

const stepOf = ({ kind, tags }: InventoryItem): string =>
  `${kind} of ${tags['zonewright:step'] ?? 'no step'}`;

function lineOf(item: InventoryItem, steps: ReadonlyMap<string, string>, own: readonly string[]): string {
  const { kind, id, parent, tags, state, name, count } = item;
  const counted = count === undefined || NOT_COUNTED.test(`/${id}/`) ? undefined : count;
  const text = JSON.stringify({
    kind,
    ...(/^[a-z]+-[0-9a-f]{8,}$|^Z[A-Z0-9]+$|^N[A-Z0-9]+$/.test(id) ? {} : { id }),
    ...(parent === undefined ? {} : { in: steps.get(parent) ?? 'a pre-existing resource' }),
    ...(name === undefined ? {} : { name }),
    ...(state === undefined ? {} : { state }),
    ...(counted === undefined ? {} : { count: counted }),
    tags: Object.fromEntries(
      Object.entries(tags)
        .filter(([key]) => !IGNORED_TAGS.has(key))
        .toSorted(([a], [b]) => a.localeCompare(b)),
    ),
  });
  return maskRunSpecific(text, own);
}

export const SURPLUS = 'too much: ';

/** Lists the differences between two end states, one per line. */
export function differences(expected: EndState, actual: EndState): string[] {
  const missing = [...expected];
  const surplus = actual.filter((line) => {
    const at = missing.indexOf(line);
    if (at >= 0) missing.splice(at, 1);
    return at < 0;
  });
  return [...surplus.map((line) => `${SURPLUS}${line}`), ...missing.map((line) => `missing: ${line}`)];
}
