/** Writes the objects of an approved plan to the running zone. A repeated attempt skips what is already written. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inflateRawSync } from 'node:zlib';
import { ZonewrightError } from '../../domain/errors.ts';
import { claimWaves } from '../../domain/ingress/claim-order.ts';
import { INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import {
  kindOf,
  managersOf,
  withAnnotations,
  withMetadata,
  type ClusterObject,
  type OwnerReference,
} from '../../domain/objects/object.ts';
import { isPodQuota, ownersToRestore } from '../../domain/objects/order.ts';
import { ACTIONS, type Action, type ApprovedWrites } from '../../domain/plans/etcd/restore-objects.ts';
import {
  asUpdateOf,
  isServiceAccountToken,
  portableFormOf,
  RESTORE_FIELD_MANAGER,
  RESTORED_BY_ANNOTATION,
} from '../../domain/objects/portable.ts';
import { isEmptyServiceAccount, isFromZoneFile } from '../../domain/objects/selection.ts';
import { objectListOf, type ObjectList } from '../../domain/objects/summary.ts';
import { askingForNewVolume, claimOfVolume } from '../../domain/objects/volumes.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import type { CollectionClient, ResourceType } from '../cloud/kubernetes/collections.ts';
import type { BackupObjects, Candidate } from './backup-objects.ts';
import { matchesCandidate } from './compare.ts';
import { refusalOf, type Refusal } from './refusals.ts';
import { keepingReplicas } from './replicas.ts';
import { mapWrites } from '../runtime/map-writes.ts';
import { valueAt } from '../../domain/unknown-values.ts';

export interface WriteOutcome {
  readonly created: number;
  readonly overwritten: number;
  /** Each entry names an object and says why it was not written. */
  readonly failed: ObjectList;
}

export interface WriteOptions {
  /** The id of the operation. */
  readonly operation: string;
  readonly signal: AbortSignal;
  readonly onProgress?: (written: number) => void;
  /** The pauses before the objects that were refused for a passing reason are tried again. */
  readonly retryDelaysMs?: readonly number[];
}

interface Write extends Candidate {
  readonly action: Action;
}

interface Writer {
  readonly api: CollectionClient;
  readonly operation: string;
  /** The backup's objects by their uid in the backup, to find the owners of others. */
  readonly byUid: ReadonlyMap<string | undefined, Candidate>;
  /** The names of the objects that are not written yet. */
  readonly pending: ReadonlySet<string>;
  readonly types: readonly ResourceType[];
}

/** Long enough for a new definition to be served, and for a restored webhook server to start. */
const RETRY_DELAYS_MS = [1_000, 2_000, 4_000, 8_000, 15_000, 30_000];
/** Statuses that say that the object itself is wrong. 412 stands for a change that the plan did not foresee. */
const FINAL_STATUSES = [400, 412, 413, 422];

export async function writeObjects(
  api: CollectionClient,
  backup: BackupObjects,
  approved: ApprovedWrites,
  { operation, signal, onProgress, retryDelaysMs = RETRY_DELAYS_MS }: WriteOptions,
): Promise<WriteOutcome> {
  const writes = approvedWrites(backup, approved);
  const pending = new Set(writes.map(({ name }) => name));
  const byUid = new Map(backup.candidates.map((candidate) => [candidate.original.metadata.uid, candidate]));
  const writer: Writer = { api, operation, byUid, pending, types: await api.types() };
  const refusals = new Map<string, Refusal>();
  const tryWrite = async (write: Write): Promise<void> => {
    const refusal = await writeDespiteRace(writer, write);
    if (refusal === undefined) pending.delete(write.name);
    else refusals.set(write.name, refusal);
    onProgress?.(writes.length - pending.size);
  };
  for (const delayMs of [0, ...retryDelaysMs]) {
    const open = writes.filter(
      ({ name }) => pending.has(name) && !FINAL_STATUSES.includes(refusals.get(name)?.status ?? 0),
    );
    if (open.length === 0) break;
    await sleep(delayMs, undefined, { signal });
    for (const batch of Map.groupBy(open, (write) => write.batch).values()) {
      for (const [at, wave] of inWaves(batch).entries()) {
        if (at > 0) await sleep(WAVE_PAUSE_MS, undefined, { signal });
        await mapWrites(wave, tryWrite, BOUNDED_CONCURRENCY);
      }
      await waitForQuotas(
        api,
        batch.filter(({ name, original }) => isPodQuota(original) && !pending.has(name)),
        signal,
      );
    }
  }
  const written = writes.filter(({ name }) => !pending.has(name));
  const created = written.filter(({ action }) => isCreation(action)).length;
  const failures = [
    ...[...pending].map((name) => `${name} (${refusals.get(name)?.text})`),
    ...backup.unreadable.map((kind) => `any ${kind} (cannot be read from the backup)`),
  ];
  return { created, overwritten: written.length - created, failed: objectListOf(failures, 4_000) };
}

/** Creation times, which decide between the Ingresses for one host, have whole seconds. */
const WAVE_PAUSE_MS = 1_100;

/** A batch has a single wave, unless Ingresses of different namespaces ask for the same host. */
function inWaves(batch: readonly Write[]): Write[][] {
  const { kind, apiVersion, schema } = INGRESS_SOURCES.ingresses;
  const ingresses = batch.map(({ type, original }) =>
    type.kind === kind && type.apiVersion === apiVersion ? schema.safeParse(original).data : undefined,
  );
  const waves = claimWaves(ingresses.filter((one) => one !== undefined));
  const numbers = ingresses.map((one) => (one && waves.get(one)) ?? 0);
  return [...Map.groupBy(batch, (_, at) => numbers[at] ?? 0)]
    .toSorted(([a], [b]) => a - b)
    .map(([, wave]) => wave);
}

const isCreation = (action: Action): boolean => action === 'create' || action === 'createEmpty';

function approvedWrites({ candidates, listing }: BackupObjects, approved: ApprovedWrites): Write[] {
  if (listing !== approved.listing)
    throw new ZonewrightError(
      'GateFailed',
      'Cannot run the plan: the objects read from the backup differ from those that were planned',
    );
  const actions = inflateRawSync(Buffer.from(approved.actions, 'base64')).toString();
  const byLetter = new Map<string | undefined, Action>(
    Object.entries(ACTIONS).map(([action, letter]) => [letter, action as Action]),
  );
  return candidates
    .map((candidate, at): Write => {
      const action = byLetter.get(actions[at]) ?? 'none';
      const wanted = action === 'createEmpty' ? askingForNewVolume(candidate.wanted) : candidate.wanted;
      return { ...candidate, wanted, action };
    })
    .filter(({ action }) => action !== 'none');
}

const QUOTA_WAIT_MS = 10_000;

/** The API server enforces a quota only once that has a status. Without a controller manager, no pods are created either. */
async function waitForQuotas(
  api: CollectionClient,
  quotas: readonly Write[],
  signal: AbortSignal,
): Promise<void> {
  for (const { type, wanted } of quotas) {
    const deadline = Date.now() + QUOTA_WAIT_MS;
    const isCounted = async (): Promise<boolean> => {
      const live = await api.read(type, wanted.metadata);
      return live === undefined || valueAt(live, 'status.hard') !== undefined;
    };
    while (!(await isCounted())) {
      if (Date.now() > deadline) return;
      await sleep(50, undefined, { signal });
    }
  }
}

/**
 * Repeats a write at once if the controller manager has created the `default` ServiceAccount in between. The next round would
 * be too late: the workloads' pods would have been admitted without the account's settings.
 */
async function writeDespiteRace(writer: Writer, write: Write): Promise<Refusal | undefined> {
  const attempt = (): Promise<Refusal | undefined> => writeOne(writer, write).catch(refusalOf);
  const refusal = await attempt();
  return refusal?.status === 409 && kindOf(write.type) === 'ServiceAccount' ? attempt() : refusal;
}

const SERVICE_ACCOUNTS = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  plural: 'serviceaccounts',
  namespaced: true,
};

/** Kubernetes deletes a token whose account does not exist, and adds `default` to a new namespace only after a moment. */
async function lacksDefaultAccount(api: CollectionClient, object: ClusterObject): Promise<boolean> {
  const { namespace, annotations } = object.metadata;
  return (
    isServiceAccountToken(object) &&
    annotations?.['kubernetes.io/service-account.name'] === 'default' &&
    (await api.read(SERVICE_ACCOUNTS, { name: 'default', namespace })) === undefined
  );
}

const unforeseen = (text: string): Refusal => ({ status: 412, text });

async function writeOne(writer: Writer, write: Write): Promise<Refusal | undefined> {
  const { api, operation } = writer;
  const { type, action } = write;
  const wanted = withAnnotations(write.wanted, { [RESTORED_BY_ANNOTATION]: operation });
  const live = await api.read(type, wanted.metadata);
  if (live === undefined)
    return action === 'rebind'
      ? unforeseen('it was deleted after the plan was made')
      : create(writer, write, wanted);
  if (live.metadata.annotations?.[RESTORED_BY_ANNOTATION] === operation)
    return restoreFieldManagers(api, write, live);
  if (live.metadata.deletionTimestamp !== undefined)
    return { status: 409, text: 'it is still being deleted' };
  if (action === 'rebind') return rebind(writer, write, live);
  const kept = (await keepingReplicas(api, live, write.wanted)).object;
  return matchesCandidate(live, { wanted: kept })
    ? undefined
    : overwrite(writer, write, live, withAnnotations(kept, { [RESTORED_BY_ANNOTATION]: operation }));
}

async function overwrite(
  writer: Writer,
  write: Write,
  live: ClusterObject,
  wanted: ClusterObject,
): Promise<Refusal | undefined> {
  const { api } = writer;
  const { type, action } = write;
  // The controller manager adds an empty "default" ServiceAccount to a namespace as soon as that is created.
  if (isCreation(action) && !isEmptyServiceAccount(live))
    return unforeseen('it was created after the plan was made, and is not overwritten');
  if (action !== 'replace')
    return restoreFieldManagers(api, write, await api.update(type, asUpdateOf(live, wanted)));
  // Delete only what the API server would accept again. It validates before it finds that the name is taken.
  const refusal = await api.create(type, wanted, { dryRun: true }).then(() => undefined, refusalOf);
  if (refusal !== undefined && refusal.status !== 409) return refusal;
  await api.remove(type, live);
  return create(writer, write, wanted);
}

async function create(writer: Writer, write: Write, wanted: ClusterObject): Promise<Refusal | undefined> {
  const { api, byUid, pending, types } = writer;
  if (await lacksDefaultAccount(api, wanted))
    return { status: 404, text: 'its ServiceAccount "default" does not exist' };
  const ownerReferences: OwnerReference[] = [];
  for (const reference of ownersToRestore(write.original)) {
    const owner = byUid.get(reference.uid);
    if (owner !== undefined && owner.batch < write.batch && pending.has(owner.name))
      return { status: 404, text: `its owner ${owner.name} is not restored` };
    const type = owner?.type ?? types.find((one) => kindOf(one) === kindOf(reference));
    const found =
      type && (await api.read(type, { name: reference.name, namespace: wanted.metadata.namespace }));
    // A reference to an owner that does not exist would make the garbage collector delete the object.
    if (found?.metadata.uid !== undefined) ownerReferences.push({ ...reference, uid: found.metadata.uid });
  }
  return restoreFieldManagers(
    api,
    write,
    await api.create(write.type, withMetadata(wanted, { ownerReferences })),
  );
}

async function rebind(
  { api, operation }: Writer,
  { type, original }: Write,
  live: ClusterObject,
): Promise<Refusal | undefined> {
  if (claimOfVolume(live) !== claimOfVolume(original)) return unforeseen('another claim has taken it');
  const released = withAnnotations(portableFormOf(live), { [RESTORED_BY_ANNOTATION]: operation });
  await api.update(type, asUpdateOf(live, released));
  return undefined;
}

/**
 * Gives the fields back to their managers in the backup. Otherwise their next server-side apply would conflict with the
 * restore, and an object of the zone file would count as a user's.
 */
async function restoreFieldManagers(
  api: CollectionClient,
  { type, original, action }: Write,
  written: ClusterObject,
): Promise<undefined> {
  const managedFields =
    original.metadata.managedFields?.filter(({ subresource }) => subresource !== 'status') ?? [];
  const matters = isFromZoneFile(original) || managedFields.some(({ operation }) => operation === 'Apply');
  if (matters && action !== 'rebind' && managersOf(written).includes(RESTORE_FIELD_MANAGER))
    await api.patch(type, written, { metadata: { managedFields } });
  return undefined;
}
