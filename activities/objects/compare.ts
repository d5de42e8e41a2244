/** Compares a backup's objects with the running zone, and decides what to do with each. It changes nothing. */
import { deflateRawSync } from 'node:zlib';
import pMap from 'p-map';
import { ZonewrightError } from '../../domain/errors.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { kindOf, nameOf, podSpecOf, type ClusterObject } from '../../domain/objects/object.ts';
import {
  ACTIONS,
  type Action,
  type ObjectRestorePlan,
  type RestoreScope,
} from '../../domain/plans/etcd/restore-objects.ts';
import { asUpdateOf, isServiceAccountToken, portableFormOf } from '../../domain/objects/portable.ts';
import { isCreatedByZonewright, isFromZoneFile } from '../../domain/objects/selection.ts';
import { objectListOf } from '../../domain/objects/summary.ts';
import {
  claimOfVolume,
  isAvailableTo,
  isReleasedFromClaim,
  isRetained,
  volumeOfClaim,
} from '../../domain/objects/volumes.ts';
import { deletionWarning, overwriteWarning } from '../../domain/objects/warnings.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import {
  typesOfDefinition,
  type CollectionClient,
  type ResourceType,
} from '../cloud/kubernetes/collections.ts';
import type { BackupObjects, Candidate } from './backup-objects.ts';
import { refusalOf } from './refusals.ts';
import { keepingReplicas } from './replicas.ts';

/** An action, or the reason for none. With neither a write nor a reason, the object is unchanged. */
interface Decision {
  readonly action: Action;
  readonly reason?: string;
  /** Completes a sentence that begins with the object's name. */
  readonly warning?: string | undefined;
}
const UNCHANGED: Decision = { action: 'none' };
const skip = (reason: string): Decision => ({ action: 'none', reason });

interface Comparison {
  readonly api: CollectionClient;
  readonly scope: RestoreScope;
  /** The zone's objects and the backup's candidates, by name. */
  readonly live: ReadonlyMap<string, ClusterObject>;
  readonly candidates: ReadonlyMap<string, Candidate>;
  /** The types that the zone serves, or will once the backup's definitions are restored. */
  readonly served: ReadonlySet<string>;
  /** The namespaces in which the zone file runs workloads. */
  readonly controllerNamespaces: ReadonlySet<string | undefined>;
}

const isSameObject = (one: ClusterObject, other: ClusterObject): boolean =>
  stringifyExactJson(portableFormOf(one)) === stringifyExactJson(portableFormOf(other));

/** True if the zone's object is what the restore would write. */
export const matchesCandidate = (live: ClusterObject, { wanted }: Pick<Candidate, 'wanted'>): boolean =>
  stringifyExactJson(portableFormOf(live)) === stringifyExactJson(wanted);

/**
 * @param identity what the plan's hash covers besides its writes: the zone and the snapshot
 * @throws {ZonewrightError} `Conflict` if a namespace to restore is being deleted, or the plan is too large
 */
export async function planObjectRestore(
  api: CollectionClient,
  backup: BackupObjects,
  scope: RestoreScope,
  identity: object,
): Promise<ObjectRestorePlan> {
  const comparison = await readZone(api, backup.candidates, scope);
  const decided = await pMap(
    backup.candidates,
    async (candidate) => ({ name: candidate.name, ...(await decide(candidate, comparison)) }),
    BOUNDED_CONCURRENCY,
  );
  const actions = decided.map(({ action }) => ACTIONS[action]).join('');
  const named = (...wanted: readonly Action[]): string[] =>
    decided.filter(({ action, reason }) => wanted.includes(action) && !reason).map(({ name }) => name);
  const skipped = Map.groupBy(
    [...decided, ...backup.skipped].filter(({ reason }) => reason !== undefined),
    ({ reason = '' }) => reason,
  );
  const warnings = decided.flatMap(({ name, warning }) => (warning ? `${name} ${warning}` : []));
  const { listing } = backup;
  return {
    hash: sha256Hex(canonicalJson({ objects: { ...identity, ...scope, listing, actions } })),
    writes: { listing, actions: pack(actions) },
    created: objectListOf(named('create', 'createEmpty'), 4_000),
    overwritten: objectListOf(named('overwrite', 'replace', 'rebind'), 6_000),
    replaced: objectListOf(named('replace')),
    emptyClaims: objectListOf(named('createEmpty'), 500),
    unchanged: objectListOf(named('none'), 200),
    skipped: [...skipped].map(([reason, all]) => ({
      reason,
      ...objectListOf(
        all.map(({ name }) => name),
        200,
      ),
    })),
    unreadable: objectListOf(backup.unreadable, 500),
    warnings: objectListOf(warnings, 2_000),
  };
}

/** Room for about 40,000 objects whose actions have no pattern, and for millions with the same action. */
const MAX_PACKED_LENGTH = 14_000;

function pack(actions: string): string {
  const packed = deflateRawSync(actions, { level: 9 }).toString('base64');
  if (packed.length <= MAX_PACKED_LENGTH) return packed;
  throw new ZonewrightError(
    'Conflict',
    `Cannot restore ${actions.length} objects at once: the plan is too large; restore one namespace at a time`,
  );
}

const typeKey = ({ apiVersion, kind }: ResourceType): string => `${apiVersion}/${kind}`;

/** The kinds that decisions about other kinds depend on. */
const CONTEXT_KINDS = ['Namespace', 'PersistentVolume', 'PersistentVolumeClaim', 'Deployment', 'DaemonSet'];

async function readZone(
  api: CollectionClient,
  candidates: readonly Candidate[],
  scope: RestoreScope,
): Promise<Comparison> {
  const types = await api.types();
  const wanted = new Set(candidates.map(({ type }) => typeKey(type)));
  const names = new Map(candidates.map((candidate) => [candidate.name, candidate]));
  const live = new Map<string, ClusterObject>();
  for (const type of types) {
    const isContext = CONTEXT_KINDS.includes(kindOf(type));
    if (!isContext && !wanted.has(typeKey(type))) continue;
    for await (const object of api.list(type, scope.namespace))
      if (isContext || names.has(nameOf(object))) live.set(nameOf(object), object);
  }
  assertNoNamespaceTerminating(candidates, live);
  const newTypes = candidates
    .filter(({ name, type }) => type.kind === 'CustomResourceDefinition' && !live.has(name))
    .filter(({ original }) => restoresZoneFileObjects(scope) || !isFromZoneFile(original))
    .flatMap(({ original }) => typesOfDefinition(original));
  const controllers = [...live.values()].filter((object) => podSpecOf(object) && isFromZoneFile(object));
  return {
    api,
    scope,
    live,
    candidates: names,
    served: new Set([...types, ...newTypes].map(typeKey)),
    controllerNamespaces: new Set(controllers.map(({ metadata }) => metadata.namespace)),
  };
}

function assertNoNamespaceTerminating(candidates: readonly Candidate[], live: Comparison['live']): void {
  for (const { original } of candidates) {
    const { name, namespace = original.kind === 'Namespace' ? name : '' } = original.metadata;
    if (live.get(`Namespace ${namespace}`)?.metadata.deletionTimestamp === undefined) continue;
    throw new ZonewrightError(
      'Conflict',
      `Cannot restore namespace "${namespace}": it is still being deleted; try again once "kubectl get namespace ${namespace}" no longer finds it`,
    );
  }
}

/**
 * A new zone gets the objects of `resources` from its own zone file. Nothing else would bring them back in the backup's
 * own zone, or in the temporary zone of a drill, which has no `resources`.
 */
const restoresZoneFileObjects = ({ isOtherZone, isolated }: RestoreScope): boolean =>
  !isOtherZone || isolated;

async function decide(candidate: Candidate, comparison: Comparison): Promise<Decision> {
  const { name, type, original } = candidate;
  const live = comparison.live.get(name);
  // No zone can do without a namespace.
  const mayCreate = restoresZoneFileObjects(comparison.scope) || type.kind === 'Namespace';
  if (isFromZoneFile(original) && (live !== undefined || !mayCreate))
    return skip("they come from the zone file's resources");
  if (!comparison.served.has(typeKey(type))) return skip('the zone does not serve their API');
  if (live === undefined) return decideForMissing(candidate, comparison);
  if (live.metadata.deletionTimestamp !== undefined)
    return { ...skip('the zone is deleting them'), warning: deletionWarning(live) };
  if (kindOf(type) === 'PersistentVolume' && needsRebinding(live, original, comparison))
    return { action: 'rebind' };
  if (matchesCandidate(live, candidate)) return UNCHANGED;
  const reason = whyNotOverwritten(live, comparison);
  if (reason !== undefined) return skip(reason);
  const kept = await keepingReplicas(comparison.api, live, candidate.wanted);
  const decision = await tryOverwrite(comparison.api, { ...candidate, wanted: kept.object }, live);
  return decision.reason
    ? decision
    : { ...decision, warning: overwriteWarning(live, candidate.wanted, kept.reason) };
}

function needsRebinding(live: ClusterObject, original: ClusterObject, comparison: Comparison): boolean {
  const claim = claimOfVolume(original) ?? '';
  return (
    comparison.candidates.has(claim) && isReleasedFromClaim(live, claim, (name) => comparison.live.get(name))
  );
}

function decideForMissing({ name, type, original }: Candidate, { live, candidates }: Comparison): Decision {
  const kind = kindOf(type);
  if (kind === 'PersistentVolume' && !isRetained(original))
    return skip('their storage was deleted with their claims');
  const volumeName = kind === 'PersistentVolumeClaim' ? volumeOfClaim(original) : undefined;
  if (volumeName === undefined) return { action: 'create' };
  const existing = live.get(volumeName);
  const restored = candidates.get(volumeName)?.original;
  // A released volume can be bound again only if the restore covers it, which it does not in another zone.
  const isReleased = existing && isReleasedFromClaim(existing, name, (other) => live.get(other));
  const hasVolume = existing
    ? isAvailableTo(existing, name) && (!isReleased || restored !== undefined)
    : restored !== undefined && isRetained(restored);
  return { action: hasVolume ? 'create' : 'createEmpty' };
}

function whyNotOverwritten(
  live: ClusterObject,
  { scope, controllerNamespaces }: Comparison,
): string | undefined {
  const kind = kindOf(live);
  const { namespace, ownerReferences = [] } = live.metadata;
  if (isCreatedByZonewright(live)) return 'zonewright manages them';
  if (isFromZoneFile(live)) return "they come from the zone file's resources";
  if (kind.startsWith('PersistentVolume')) return 'volumes and claims that exist are never overwritten';
  if (ownerReferences.some(({ controller }) => controller)) return 'a controller of the zone owns them now';
  if (kind === 'Pod' || kind === 'Job' || isServiceAccountToken(live))
    return 'pods, jobs and tokens that exist are never overwritten';
  // For example the certificate that a webhook server generates on its first start.
  const isGenerated =
    scope.isOtherZone &&
    (kind === 'Secret' || kind === 'ConfigMap') &&
    namespace !== 'default' &&
    controllerNamespaces.has(namespace);
  return isGenerated ? "the zone file's controllers may have generated this zone's own" : undefined;
}

/** Kinds whose deletion destroys no data and no cloud resource. */
const REPLACEABLE = new Set([
  'ClusterRoleBinding',
  'ConfigMap',
  'DaemonSet',
  'Deployment',
  'PriorityClass',
  'RoleBinding',
  'Secret',
  'StorageClass',
]);

/** Asks the API server with dry runs whether the update would change anything, and whether it would be accepted. */
async function tryOverwrite(
  api: CollectionClient,
  { type, wanted }: Candidate,
  live: ClusterObject,
): Promise<Decision> {
  for (let current: ClusterObject | undefined = live; current !== undefined;) {
    try {
      const updated = await api.update(type, asUpdateOf(current, wanted), { dryRun: true });
      return isSameObject(updated, current) ? UNCHANGED : { action: 'overwrite' };
    } catch (error) {
      const { status } = refusalOf(error);
      if (status === 422) return tryReplace(api, type, wanted);
      // Any other refusal may pass, and is reported if the real update gets it too.
      if (status !== 409) break;
      const before: ClusterObject = current;
      current = await api.read(type, live.metadata);
      if (current?.metadata.resourceVersion === before.metadata.resourceVersion) break;
    }
  }
  return { action: 'overwrite' };
}

async function tryReplace(
  api: CollectionClient,
  type: ResourceType,
  wanted: ClusterObject,
): Promise<Decision> {
  // The API server validates an object before it finds that the name is taken.
  if (!(await wouldBeCreated(api, type, wanted))) return { action: 'overwrite' };
  return REPLACEABLE.has(kindOf(type))
    ? { action: 'replace' }
    : skip('an immutable field differs, and deleting them could destroy data; delete them and restore again');
}

/** True if the API server would accept the object, once no other has its name. */
const wouldBeCreated = (api: CollectionClient, type: ResourceType, object: ClusterObject): Promise<boolean> =>
  api.create(type, object, { dryRun: true }).then(
    () => true,
    (error: unknown) => refusalOf(error).status === 409,
  );
