/** Plans the update of a zone to a changed zone file: worker nodes, labels, and the plan as a whole. */
import { InvalidInput, ZonewrightError, type InputIssue } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import { isExternalHostId } from '../../hosts.ts';
import { ownProperty } from '../../input/parse.ts';
import { hashPlan } from '../hash.ts';
import { maxDirectors } from '../../zone/layout/addresses.ts';
import {
  selectorForMachineResources,
  machineStepIdPrefix,
  parseMachineName,
} from '../../zone/layout/machine-names.ts';
import {
  compareWorkerNodesWithPools,
  hasPoolLabels,
  instanceIdOfMachine,
  workerNodeNames,
  hasPoolSettings,
  dataVolumeMatchesPool,
  nodeLabelsInManifest,
  NO_POOL,
  poolsByMachine,
  scaledNodesOf,
} from '../../zone/layout/pools.ts';
import { formatAutoReplaceSettings } from '../../zone/spec/machine-fields.ts';
import { withKubernetesDefaults } from '../../zone/spec/new-zone-defaults.ts';
import { labelsForSchedulingGroups } from '../../zone/spec/node-labels.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { diffTags, type TagChanges, type Tags } from '../../zone/spec/tags.ts';
import {
  assertZoneActive,
  selectManifestEntries,
  withManifestEntry,
  zoneOverview,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import type { UncheckedWave } from '../../zone/state/unchecked-wave.ts';
import { balancerPortUpdates } from '../../zone/steps/border-steps.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planResourceUpdates, type ResourceUpdate } from '../../zone/state/amend.ts';
import {
  encryptionTurnedOffIssues,
  planSecretsEncryption,
  type SecretsEncryptionPlan,
} from './encrypt-secrets.ts';
import { diffBackups, type BackupsChange } from './backup-settings.ts';
import { unchangeableIssues } from './changeable.ts';
import { assertUpdateLeavesGenesisHost } from './genesis.ts';
import { unusedWorkerNodeNames, chooseReplacementName, freeNamesForPool } from '../node/join-slot.ts';
import { planJoin } from '../node/join.ts';
import { planLabels, type LabelPlan } from '../node/label.ts';
import { placeholderEntry } from './migrate.ts';
import { planMachineRemoval, type RemovePlan } from '../node/remove.ts';
import { hasResourcesToTakeOver, planSameAddressReplacement } from '../node/replace-in-slot.ts';
import type { SettingsRequest } from '../../zone/spec/settings-request.ts';
import {
  assertBordersReconnectFirst,
  manifestWithRequest,
  planSettingsUpdate,
  securityGroupStepsDuringUpdate,
  type SettingsPlan,
} from './update-settings.ts';
import {
  planDirectorOrBorderChanges,
  withMissingBordersFirst,
  type MissingBorders,
  type PlannedMachineChange,
} from './update-core.ts';
import {
  planKubernetesUpgrade,
  versionChangeIssues,
  type KubernetesUpgradePlan,
} from './upgrade-kubernetes.ts';
import { planReplacementWaves, type ReplacementWave } from './replacement-waves.ts';
import { parseWindow } from '../../maintenance-window.ts';
import {
  planOutsideAccessUpdate,
  type OutsideAccessUpdate,
  poolSecurityGroupUpdates,
} from './outside-access.ts';
import { poolAllowsSlot } from '../../zone/layout/pool-slots.ts';
import { entriesWithPools, newPoolIndexes } from '../../zone/layout/pool-changes.ts';
import { hasScalingPool } from '../../zone/spec/pool-size.ts';

/**
 * Plans the changes to worker nodes. Joins come first, and plain removals last.
 *
 * @param next the manifest with the new spec
 */
export function planWorkerNodeChanges(
  next: ZoneManifest,
  userDataOf: RenderUserData,
): PlannedMachineChange[] {
  const { leaving, lacking, pools } = compareWorkerNodesWithPools(next);
  const withData = leaving.filter((machine) =>
    hasResourcesToTakeOver(selectManifestEntries(next, selectorForMachineResources(machine))),
  );
  const inSlots = withData.map((machine) => inSlot(next, machine, lacking, userDataOf));
  const others = leaving.filter((machine) => !withData.includes(machine));
  return [...inSlots, ...surge(next, others, lacking, new Map(pools), userDataOf)];
}

/**
 * Plans the replacement of a worker node under the same name, so that it keeps its data volume. Removes the chosen node
 * pool from `lacking`, the list of pools that need a node.
 *
 * @throws {ZonewrightError} `Conflict` if no pool can take the volume: an update never deletes data
 */
function inSlot(
  next: ZoneManifest,
  machine: string,
  lacking: number[],
  userDataOf: RenderUserData,
): PlannedMachineChange {
  const { zone, made } = next;
  const pools = lacking.filter(
    (one) =>
      dataVolumeMatchesPool(next, machine, one) &&
      poolAllowsSlot(next.spec, one, parseMachineName(machine)?.slot ?? 0),
  );
  const own = hasScalingPool(next.spec) ? poolsByMachine(next).get(machine) : undefined;
  const pool =
    pools.find((one) => one === own) ?? pools.find((one) => hasPoolLabels(next, machine, one)) ?? pools[0];
  if (pool === undefined) {
    const why = `no node pool has room for ${machine} with its "dataVolume"; "zonewright node remove ${zone} ${machine}" deletes the machine and its volume`;
    throw new ZonewrightError('Conflict', `Cannot change zone "${zone}": ${why}`);
  }
  lacking.splice(lacking.indexOf(pool), 1);
  const request = { machine, instanceId: instanceIdOfMachine(next, machine), force: false };
  const like = {
    pool,
    labels: hasPoolLabels(next, machine, pool) ? nodeLabelsInManifest(machine, made) : undefined,
  };
  const { hash: _, ...move } = planSameAddressReplacement(
    next,
    selectManifestEntries(next, selectorForMachineResources(machine)),
    request,
    userDataOf,
    like,
  );
  return move;
}

function surge(
  next: ZoneManifest,
  leaving: readonly string[],
  lacking: readonly number[],
  members: Map<string, number>,
  userDataOf: RenderUserData,
): PlannedMachineChange[] {
  const pairs = (hasScalingPool(next.spec) ? pairWithinPools : pairAcrossPools)(next, leaving, lacking);
  let free = unusedWorkerNodeNames(next.spec, workerNodeNames(next));
  const joined: string[] = [];
  return pairs.map(({ old, pool }): PlannedMachineChange => {
    const own = [...members.keys()].filter((name) => members.get(name) === pool);
    const open = freeNamesForPool(next.spec, pool, free, own);
    const wanted = old === undefined ? open[0] : chooseReplacementName(next.spec, old, open);
    const machine = pool === undefined ? undefined : wanted;
    free = free.filter((name) => name !== machine);
    if (machine !== undefined) joined.push(machine);
    const remove = old === undefined ? {} : { remove: removal(next, old, joined) };
    // Names freed by earlier removals are reused only when no other name is free.
    if (old !== undefined) free.push(old);
    if (pool === undefined) return remove;
    if (machine !== undefined) members.set(machine, pool);
    const labels =
      old !== undefined && hasPoolLabels(next, old, pool) ? nodeLabelsInManifest(old, next.made) : undefined;
    const then = machine === undefined ? next : withoutMachine(next, machine);
    return {
      ...remove,
      ...(old !== undefined && { pool }),
      join: planJoin(then, { role: 'worker', machine, pool, labels }, userDataOf),
    };
  });
}

/** A worker node to remove, and the pool that gets a new one. */
interface Pair {
  readonly old?: string;
  readonly pool?: number | undefined;
}

/** Additions, replacements and removals, where a node can be replaced in any pool that lacks a node. */
function pairAcrossPools(next: ZoneManifest, leaving: readonly string[], lacking: readonly number[]): Pair[] {
  const both = Math.min(leaving.length, lacking.length);
  return [
    ...lacking.slice(both).map((pool) => ({ pool })),
    ...inWaveOrder(next.spec, pairUp(next, leaving.slice(0, both), lacking.slice(0, both))),
    ...leaving.slice(both).map((old) => ({ old })),
  ];
}

/** Replaces a node only in its own pool, so that the changes to one pool do not depend on the size of another. */
function pairWithinPools(next: ZoneManifest, leaving: readonly string[], lacking: readonly number[]): Pair[] {
  const pools = poolsByMachine(next);
  const open = [...lacking];
  const pairs = leaving.map((old): Pair => {
    const at = open.indexOf(pools.get(old) ?? NO_POOL);
    return at < 0 ? { old } : { old, pool: open.splice(at, 1)[0] };
  });
  return [
    ...open.map((pool) => ({ pool })),
    ...inWaveOrder(
      next.spec,
      pairs.filter(({ pool }) => pool !== undefined),
    ),
    ...pairs.filter(({ pool }) => pool === undefined).toReversed(),
  ];
}

/**
 * Pairs each node to remove with a pool that needs one. Prefers its own pool, so the replacement inherits its labels.
 */
function pairUp(next: ZoneManifest, leaving: readonly string[], lacking: readonly number[]): Pair[] {
  const open = [...lacking];
  return leaving.map((old) => {
    const own = open.filter((pool) => hasPoolLabels(next, old, pool));
    const best = own.find((pool) => hasPoolSettings(next, old, pool)) ?? own[0] ?? -1;
    const [pool] = open.splice(Math.max(0, open.indexOf(best)), 1);
    return { old, pool };
  });
}

/** A wave has nodes of one pool. Without waves, nodes are replaced in the order of their names. */
const inWaveOrder = ({ workers }: ZoneSpec, pairs: readonly Pair[]): readonly Pair[] =>
  workers.some(({ maxSurge = 1 }) => maxSurge > 1)
    ? pairs.toSorted((a, b) => (a.pool ?? 0) - (b.pool ?? 0))
    : pairs;

/** Returns the manifest without the entries of one machine, so that its name can be reused. */
const withoutMachine = (manifest: ZoneManifest, machine: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.filter(({ step }) => !step.startsWith(machineStepIdPrefix(machine))),
});

function removal(manifest: ZoneManifest, machine: string, joining: readonly string[]): RemovePlan {
  const about = zoneOverview(manifest);
  const parts = selectManifestEntries(manifest, selectorForMachineResources(machine));
  const request = { machine, instanceId: instanceIdOfMachine(manifest, machine), force: false, last: false };
  return planMachineRemoval({ ...about, machines: [...about.machines, ...joining] }, parts, request);
}

/**
 * Plans label and group changes on existing nodes. Only the differences between the old and the new spec are applied,
 * so labels that users added to a node are kept.
 *
 * @returns the label plans, and the manifest after they have been applied
 */
function planRelabelling(
  manifest: ZoneManifest,
  spec: ZoneSpec,
): { readonly labels: LabelPlan[]; readonly then: ZoneManifest } {
  const indexes = [manifest.spec, spec].some(hasScalingPool)
    ? newPoolIndexes(manifest.spec, spec)
    : undefined;
  const pools = indexes ? poolsByMachine(manifest) : compareWorkerNodesWithPools(manifest).pools;
  const labels = workerNodeNames(manifest).flatMap((machine) => {
    const has = nodeLabelsInManifest(
      machine,
      manifest.made.filter(({ ref }) => ref),
    );
    const pool =
      pools.get(machine) ??
      manifest.spec.workers.findIndex(
        (_, at) =>
          !isExternalHostId(instanceIdOfMachine(manifest, machine)) && hasPoolLabels(manifest, machine, at),
      );
    const changes = diffTags(
      { ...manifest.spec.labels, ...poolLabels(manifest.spec, pool) },
      { ...spec.labels, ...newPoolLabels(manifest.spec, spec, pool, indexes) },
    );
    const open = Object.entries(changes).filter(
      ([key, value]) => has && (ownProperty(has, key) ?? null) !== value,
    );
    return open.length === 0
      ? []
      : [planLabels(manifest, { recorded: {} }, { machine, labels: Object.fromEntries(open) })];
  });
  return {
    labels,
    then: labels.reduce((all, { admission }) => withManifestEntry(all, admission, all.updatedAt), manifest),
  };
}

const poolLabels = ({ workers }: ZoneSpec, at: number): Tags => ({
  ...workers[at]?.labels,
  ...labelsForSchedulingGroups(workers[at]?.groups ?? []),
});

const havePoolLabelsChanged = (before: ZoneSpec, after: ZoneSpec): boolean =>
  before.workers.some(
    (_, at) =>
      !isEqualJson(
        { ...before.labels, ...poolLabels(before, at) },
        { ...after.labels, ...poolLabels(after, at) },
      ),
  );

/**
 * The labels of a pool in the new spec. Pools have no names, so they are matched by index, unless a pool was removed or
 * the list was only reordered. `indexes` matches them in a zone with a pool that scales.
 */
function newPoolLabels(before: ZoneSpec, after: ZoneSpec, pool: number, indexes?: readonly number[]): Tags {
  const index = indexes?.[pool];
  if (index !== undefined) return index === NO_POOL ? poolLabels(before, pool) : poolLabels(after, index);
  const was = poolLabels(before, pool);
  const is = poolLabels(after, pool);
  const count = (spec: ZoneSpec, labels: Tags) =>
    spec.workers.filter((_, at) => isEqualJson(poolLabels(spec, at), labels)).length;
  const hasChanged = count(after, was) < count(before, was) && count(after, is) > count(before, is);
  return hasChanged && after.workers.length >= before.workers.length ? is : was;
}

export interface UpdateRequest extends SettingsRequest {
  /** The new spec. */
  readonly spec: ZoneSpec;
  readonly imageId: string;
  /** The maintenance window, which is approved with the plan. */
  readonly window?: string | undefined;
  /** Set when a running update is planned again: the directors that it has yet to remove for good. */
  readonly leavingDirectors?: readonly string[];
}

/** The changes that make a zone match its zone file. Plain JSON. */
export interface UpdatePlan {
  readonly zone: string;
  readonly domain: string;
  /** Changes to security group rules and load balancer ports. They are applied before machines are added or removed. */
  readonly rules: readonly ResourceUpdate[];
  /** Changes for `network.routes` and `awsRoles`. Absent if there are none. */
  readonly outside?: OutsideAccessUpdate | undefined;
  readonly labels: readonly LabelPlan[];
  /** True if a pool's nodes get other labels, even if it has no node now. */
  readonly changesPoolLabels?: true | undefined;
  /** Changes to AWS tags. Absent if there are none. */
  readonly tags?: TagChanges | undefined;
  /** Set if the update changes `monitoring`, `https` or another setting of `update-settings.ts`, or finishes doing so. */
  readonly settings?: SettingsPlan | undefined;
  readonly moves: readonly PlannedMachineChange[];
  /** Set if `moves` begins with borders that are launched before any other change, and before the backup. */
  readonly missingBorders?: MissingBorders | undefined;
  /** The nodes of the pools that scale before the update. Absent if no pool does. The hash does not depend on them. */
  readonly scaledNodes?: readonly string[] | undefined;
  /** The entries of `moves` that replace worker nodes. */
  readonly waves: readonly ReplacementWave[];
  /** The wave at which an earlier update stopped, if this update continues from it. */
  readonly uncheckedWave?: UncheckedWave | undefined;
  /** Describes the new `selfReplace` setting. Absent if it has not changed. */
  readonly watch?: string | undefined;
  /** The zone's `kubernetes.encryptSecrets` after the update, which the zone file may leave out. */
  readonly encryptSecrets?: boolean | undefined;
  /** Set if the update turns on the encryption of Secrets, or finishes doing so. */
  readonly encryption?: SecretsEncryptionPlan | undefined;
  /** The old and new `backups` section. Absent if it has not changed. */
  readonly backups?: BackupsChange | undefined;
  /** Set if the update changes `kubernetes.version`, or finishes doing so. */
  readonly kubernetes?: KubernetesUpgradePlan | undefined;
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/** A summary of the plan that fits into a workflow history for a zone of any size. */
export interface ZoneUpdatePlanSummary extends Pick<
  UpdatePlan,
  | 'domain'
  | 'hash'
  | 'watch'
  | 'backups'
  | 'tags'
  | 'changesPoolLabels'
  | 'encryptSecrets'
  | 'encryption'
  | 'kubernetes'
  | 'missingBorders'
> {
  /** Number of nodes whose labels change. Absent in plans of earlier releases. */
  readonly labels?: number;
  /** Number of security groups whose rules change. Absent in plans of earlier releases. */
  readonly rules?: number;
  /** True if the plan has `outside`. */
  readonly changesOutside?: true | undefined;
  /** True if `outside` deletes a group of `network.securityGroups`. */
  readonly deletesSecurityGroup?: true | undefined;
  /** True if the plan has `settings`. */
  readonly changesSettings?: true | undefined;
  /** True if etcd is backed up before the update, because a director will be removed. */
  readonly backsUp?: boolean;
  /** The index range in `moves` of the entries that only add a worker node. `to` is exclusive. */
  readonly adds?: { readonly from: number; readonly to: number };
  /** Absent in plans of earlier releases, which neither taint nodes nor check workloads. */
  readonly waves?: readonly ReplacementWave[];
  /** True if the plan has `uncheckedWave`. */
  readonly checksEarlierWave?: true | undefined;
  /** The `move` of the stored plan's `fallback`, if it has one. */
  readonly fallbackMove?: number | undefined;
  /** The `machine` of the stored plan's `borderFallback`, if it has one. */
  readonly fallbackBorder?: string | undefined;
  /** For each machine change, the names of the machine that joins and the machine that is removed. */
  readonly moves: readonly { readonly join?: string; readonly remove?: string }[];
}

/**
 * Plans the changes that make a zone match a new spec. It compares the spec with each resource in the manifest, so a
 * rerun finishes an interrupted update. Directors change before worker nodes, because a kubelet must not be newer than
 * an API server (https://kubernetes.io/releases/version-skew-policy/).
 *
 * @throws {InvalidInput} listing the keys that cannot be changed
 * @throws {ZonewrightError} `Conflict` if the zone is not active or has no free slot
 */
export function planUpdate(
  manifest: ZoneManifest,
  { spec: given, imageId, missing, window, leavingDirectors, ...request }: UpdateRequest,
  userDataOf: RenderUserData,
): UpdatePlan {
  assertZoneActive(manifest);
  if (window !== undefined) parseWindow(window);
  const { zone, domain, made } = manifest;
  const spec = withKubernetesDefaults(given, manifest.spec.kubernetes);
  const issues = [
    ...encryptionTurnedOffIssues(manifest, spec),
    ...unchangeableIssues(zone, manifest.spec, spec),
    ...directorSlotIssues(manifest.spec, spec),
    ...networkWithoutFactsIssues(manifest, spec),
    ...versionChangeIssues(manifest, spec),
  ];
  if (issues.length > 0) throw new InvalidInput(`the zone file of zone "${zone}"`, issues);
  assertUpdateLeavesGenesisHost(manifest, { spec, imageId });
  const next = manifestWithRequest(manifest, { ...request, spec, imageId });
  const groups = securityGroupStepsDuringUpdate(next);
  const rules = [
    ...planResourceUpdates(
      made,
      groups.filter(({ kind }) => kind === 'security-group-rules'),
    ),
    ...balancerPortUpdates(made, spec),
    ...poolSecurityGroupUpdates(made, spec),
  ];
  const settings = planSettingsUpdate(manifest, { ...request, spec, imageId }, rules);
  const { labels, then } = planRelabelling(manifest, spec);
  const changes = diffTags(manifest.spec.tags, spec.tags);
  const tags = Object.keys(changes).length === 0 ? undefined : changes;
  const encryption = planSecretsEncryption(manifest, spec);
  const outside = planOutsideAccessUpdate(manifest, spec);
  const createdFirst = [...(encryption?.key ?? []), ...(outside?.create ?? [])];
  const withKey = [
    ...entriesWithPools(then, spec),
    ...createdFirst.map((step) => placeholderEntry(manifest, step)),
  ];
  // Without `kubernetesUpgrade`, worker nodes get the new image: by their turn, every director has it.
  const upgraded = { ...next, made: withKey, kubernetesUpgrade: undefined };
  const directors = planDirectorOrBorderChanges(upgraded, 'director', userDataOf, leavingDirectors);
  const borders = planDirectorOrBorderChanges(directors.then, 'border', userDataOf);
  const byRole = [...directors.moves, ...borders.moves, ...planWorkerNodeChanges(borders.then, userDataOf)];
  const { moves, missingBorders } = withMissingBordersFirst(manifest, byRole);
  assertBordersReconnectFirst(next, moves, labels.length > 0);
  const scaledNodes = scaledNodesOf(manifest);
  const approved = approvedMachineChanges(manifest, { moves, labels, scaledNodes });
  const isWatchUnchanged =
    !missing?.includes('watch') && isEqualJson(spec.selfReplace ?? null, manifest.spec.selfReplace ?? null);
  const watch = isWatchUnchanged ? undefined : formatAutoReplaceSettings(spec.selfReplace);
  const backups = diffBackups(manifest.spec.backups, spec.backups, missing);
  const inPlace = { rules, outside, labels, tags, settings };
  const hash = hashPlan({ ...inPlace, ...approved, spec: given, imageId, encryption, missing, window });
  const { encryptSecrets } = spec.kubernetes;
  const kubernetes = planKubernetesUpgrade(manifest, spec, moves);
  const waves = planReplacementWaves(zone, spec, moves);
  return {
    zone,
    domain,
    ...inPlace,
    changesPoolLabels: havePoolLabelsChanged(manifest.spec, spec) || undefined,
    moves,
    missingBorders,
    scaledNodes,
    waves,
    uncheckedWave: waves.length > 0 ? waveToCheck(manifest, moves) : undefined,
    watch,
    backups,
    encryptSecrets,
    encryption,
    kubernetes,
    hash,
  };
}

const hashesOf = ({ join, remove }: PlannedMachineChange): string[] => [join?.hash ?? '', remove?.hash ?? ''];

/**
 * What the hash covers of the changes to machines. A pool can scale while the plan waits for its approval, which changes
 * its nodes and the free names. The hash then covers the settings from which those changes follow.
 */
function approvedMachineChanges(
  { spec, imageId, createdAt }: ZoneManifest,
  { moves, labels, scaledNodes }: Pick<UpdatePlan, 'moves' | 'labels' | 'scaledNodes'>,
): object {
  if (scaledNodes === undefined) return { update: moves.map(hashesOf), labels };
  const update = moves
    .filter((move) => !dependsOnScaling(move, scaledNodes))
    .map((move) =>
      move.remove?.role === 'worker' ? [move.join !== undefined, move.remove.hash] : hashesOf(move),
    );
  return {
    update,
    labels: labels.filter(({ machine }) => !scaledNodes.includes(machine)),
    before: { spec, imageId, createdAt },
  };
}

/** True if a change only adds a worker node, or replaces or removes a node of a pool that scales. */
export const dependsOnScaling = (move: PlannedMachineChange, scaledNodes: readonly string[]): boolean =>
  onlyAdds(move) || scaledNodes.includes(move.remove?.machine ?? '');

/** Skips the check if this update replaces a node that the stopped update added, because that may repair the workloads. */
const waveToCheck = ({ uncheckedWave }: ZoneManifest, moves: readonly PlannedMachineChange[]) =>
  moves.some(({ remove }) => remove && uncheckedWave?.joined.includes(remove.machine))
    ? undefined
    : uncheckedWave;

/** Security groups and routes are planned from the zone manifest's `facts`. */
function networkWithoutFactsIssues({ facts }: ZoneManifest, { network }: ZoneSpec): InputIssue[] {
  if (facts !== undefined || (network.egress ?? network.routes ?? network.securityGroups) === undefined)
    return [];
  const expected =
    'no "securityGroups", "egress" or "routes": an early version of zonewright created this zone; use "zonewright zone upgrade"';
  return [{ path: 'network', value: network, expected }];
}

/** Rejects a director count that changes the number of director addresses, which machines read only at boot. */
function directorSlotIssues(before: ZoneSpec, wanted: ZoneSpec): InputIssue[] {
  if (maxDirectors(before) === maxDirectors(wanted)) return [];
  const counts = maxDirectors(before) > 3 ? '5' : '1 or 3';
  const expected = `${counts}, because the zone's machines are configured for ${maxDirectors(before)} director slots; use "zonewright zone upgrade" to change that`;
  return [{ path: 'director.count', value: wanted.director.count, expected }];
}

const onlyAdds = ({ join, remove }: PlannedMachineChange): boolean =>
  join?.machine.role === 'worker' && remove === undefined;

export const summarizeUpdatePlan = ({
  domain,
  hash,
  rules,
  outside,
  labels,
  changesPoolLabels,
  tags,
  settings,
  moves,
  waves,
  uncheckedWave,
  watch,
  encryptSecrets,
  encryption,
  backups,
  kubernetes,
  missingBorders,
  fallback,
  borderFallback,
}: UpdatePlan & {
  readonly fallback?: { readonly move: number } | undefined;
  readonly borderFallback?: { readonly machine: string } | undefined;
}): ZoneUpdatePlanSummary => ({
  domain,
  hash,
  watch,
  backups,
  tags,
  encryptSecrets,
  encryption,
  kubernetes,
  waves,
  rules: rules.length,
  labels: labels.length,
  changesPoolLabels,
  changesSettings: settings && true,
  changesOutside: outside && true,
  deletesSecurityGroup: outside?.remove.some(({ kind }) => kind === 'security-group') || undefined,
  checksEarlierWave: uncheckedWave && true,
  missingBorders,
  fallbackMove: fallback?.move,
  fallbackBorder: borderFallback?.machine,
  // Skip the backup if the director has no instance: it has no data to lose, and etcd might be down until it is
  // replaced.
  backsUp: moves.some(({ remove }) => remove?.role === 'director' && remove.instanceId !== ''),
  adds: { from: moves.findIndex(onlyAdds), to: moves.findLastIndex(onlyAdds) + 1 },
  moves: moves.map(({ join, remove }) => ({
    ...(join === undefined ? {} : { join: join.machine.name }),
    ...(remove === undefined ? {} : { remove: remove.machine }),
  })),
});
