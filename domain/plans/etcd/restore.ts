import { ZonewrightError } from '../../errors.ts';
import type { SnapshotRecord } from '../../etcd/backup.ts';
import { isProven, type Backup } from '../../etcd/catalogue.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { MachineConfigInput } from '../../machine-config.ts';
import { hashPlan } from '../hash.ts';
import { dependenciesOf, output, type PlannedStep, type StepName } from '../../plan.ts';
import { restoreEncryptsSecrets } from '../zone/encrypt-secrets.ts';
import { assertRestoreHasNoGenesisHost } from '../zone/genesis.ts';
import { iamRoleStep } from '../../zone/steps/access-steps.ts';
import { zoneLayoutWithMachines, planMachineInSlot, type MachinePlan } from '../../zone/layout/layout.ts';
import { machineStepIdPrefix, parseMachineName } from '../../zone/layout/machine-names.ts';
import {
  certificatesStep,
  instanceStep,
  machineSteps,
  type RenderUserData,
} from '../../zone/steps/machine-steps.ts';
import {
  zoneOverview,
  assertZoneActive,
  resourceRefsByStep,
  type ResourceRef,
  type ZoneOverview,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { targetsRotatedSince } from '../../pki/rotation.ts';
import type { RotationTarget } from '../../pki/rotation-names.ts';
import { machinesInRole, type ControlPlaneState } from '../../zone/state/control-plane.ts';
import { networkInterfaceStep } from '../../zone/steps/slot-steps.ts';
import { assertSnapshotFits } from './restore-checks.ts';
import { freeDirectorSlot, needsRecovery, planRecovery, type RecoveryPlan } from './restore-recovery.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { requireExistingResources } from '../../zone/state/used-by.ts';

/** The backup to restore a zone's etcd from, and the director to restore it on. Plain JSON. */
export interface RestorePlan {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  readonly backup: string;
  readonly snapshot: Pick<
    SnapshotRecord,
    'key' | 'versionId' | 'sha256' | 'bytes' | 'nonce' | 'lastRevision'
  >;
  /**
   * The director to replace. It is stopped first, and removed once the zone works again. With `recovery`, this is the
   * first old director that has an instance; both fields are empty if there is none.
   */
  readonly old: { readonly machine: string; readonly instanceId: string };
  /** Absent if the restore only swaps a zone's one director for another. */
  readonly recovery?: RecoveryPlan;
  /** Set if the backup may hold unencrypted Secrets, which the restore then encrypts. */
  readonly encryptsSecrets?: true;
  /** The keys that were rotated after the backup. Absent if there are none. */
  readonly rotatedKeys?: readonly RotationTarget[];
  readonly machine: MachinePlan;
  readonly steps: readonly PlannedStep[];
  /** The existing resources that the steps use, by step id. */
  readonly uses: Readonly<Record<string, ResourceRef>>;
  /** When the zone was created. This timestamp distinguishes the zone from an earlier one with the same name. */
  readonly zoneCreatedAt: string;
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/** Safety margin for the etcd revision bump: more revisions than etcd can write between a backup and its restore. */
const REVISION_MARGIN = 1_000_000_000;

/**
 * Returns how much to bump etcd's revision in a restore. Kubernetes clients watch from revisions that they have seen,
 * so etcd must never reuse one (https://github.com/etcd-io/etcd/issues/16028). An earlier restore can have raised the
 * revision without any backup recording that. The new revision is therefore the current time in microseconds, which is
 * safe because etcd never writes a million revisions per second. A margin would put it ahead of the clock, so that two
 * restores could choose the same revision; it is added only if the clock is behind already.
 *
 * @param seen revisions that the zone's etcd is known to have had
 * @param nowMs the time of the restore, in milliseconds since the epoch
 */
export function etcdRevisionBumpForRestore(
  { lastRevision }: Pick<SnapshotRecord, 'lastRevision'>,
  seen: readonly string[],
  nowMs = 0,
): number {
  const highest = Math.max(...[lastRevision, ...seen].map(Number));
  return (nowMs * 1_000 > highest ? nowMs * 1_000 : highest + REVISION_MARGIN) - Number(lastRevision);
}

export const stopInstanceStepId = (machine: string): StepName<'instance-halt'> =>
  `${machineStepIdPrefix(machine)}halt`;
export const snapshotCopyStepId = (machine: string): StepName<'snapshot-copy'> =>
  `${machineStepIdPrefix(machine)}snapshot`;

/**
 * Plans a restore. Pure, so the CLI and the workflow compute the same plan.
 *
 * @param userDataOf renders the machine's user data: `nodeUserData` of `machine/`
 * @param observed the states of the directors and borders. Without it, the plan only swaps the zone's one director.
 * @throws {ZonewrightError} `InvalidInput` for a backup that is not proven, of another zone or too large; `Conflict`
 *   for a zone that cannot be restored this way
 */
export function planRestore(
  manifest: ZoneManifest,
  backup: Backup,
  userDataOf: RenderUserData,
  observed?: ControlPlaneState,
): RestorePlan {
  const about = zoneOverview(manifest);
  assertZoneActive(about);
  assertRestoreHasNoGenesisHost(manifest);
  const snapshot = requireProvenSnapshot(about, backup);
  const { zone, environment, domain } = about;
  const directors =
    observed !== undefined && needsRecovery(manifest, observed)
      ? planDirectorsOfRecovery(manifest, observed, userDataOf)
      : planSwap(manifest);
  assertSnapshotFits({ zone, backup: backup.backup }, snapshot.bytes, directors.machine);
  const steps = directorSteps(about, directors, snapshot, userDataOf);
  const made = new Set(steps.map(({ step }) => step));
  const needs = [...new Set(steps.flatMap(dependenciesOf))].filter((step) => !made.has(step)).toSorted();
  const uses = requireExistingResources(steps, needs, manifest.made, `Cannot restore zone "${zone}"`);
  const { key, versionId, sha256, bytes, nonce, lastRevision } = snapshot;
  const rotatedKeys = targetsRotatedSince(manifest.rotatedAt, backup.startedAt);
  const plan = {
    zone,
    environment,
    domain,
    backup: backup.backup,
    ...directors,
    ...(restoreEncryptsSecrets(manifest) && { encryptsSecrets: true as const }),
    ...(rotatedKeys.length > 0 && { rotatedKeys }),
    steps,
    uses,
    zoneCreatedAt: about.createdAt,
    snapshot: { key, versionId, sha256, bytes, nonce, lastRevision },
  };
  return { ...plan, hash: hashPlan({ restore: plan }) };
}

type Directors = Pick<RestorePlan, 'old' | 'machine' | 'recovery'>;

/** Returns the zone's director, if the manifest lists exactly one and knows its instance. */
export function onlyDirector(manifest: ZoneManifest): RestorePlan['old'] | undefined {
  const [machine = '', ...others] = machinesInRole(manifest, 'director');
  const instanceId = resourceRefsByStep(manifest.made).get(instanceStep(machine))?.id;
  return instanceId !== undefined && others.length === 0 ? { machine, instanceId } : undefined;
}

function planSwap(manifest: ZoneManifest): Directors {
  const old = onlyDirector(manifest);
  const slot = old && freeDirectorSlot(manifest, [old.machine]);
  if (old === undefined || slot === undefined)
    throw new TypeError(`Cannot plan the restore of "${manifest.zone}" without the states of its directors`);
  return { old, machine: planMachineInSlot(manifest.spec, 'director', slot) };
}

function planDirectorsOfRecovery(
  manifest: ZoneManifest,
  observed: ControlPlaneState,
  userDataOf: RenderUserData,
): Directors {
  const { machine = '', instanceId = '' } =
    observed.directors.find((one) => one.instanceId !== undefined) ?? {};
  return { old: { machine, instanceId }, ...planRecovery(manifest, observed, userDataOf) };
}

/** The old directors that must be stopped before the new one starts etcd. */
export function directorsToStop({ old, recovery }: Directors): RestorePlan['old'][] {
  if (recovery === undefined) return [old];
  return recovery.directors.flatMap(({ machine, instanceId, state }) =>
    instanceId === undefined || state === 'terminated' || machine === recovery.displaced?.machine
      ? []
      : [{ machine, instanceId }],
  );
}

/**
 * Configures the new director to restore the snapshot. etcd derives its cluster id from the token and the first member's
 * address, so a recovery uses its own token: an old member that is started again is then rejected as a stranger.
 */
function restoringConfig(
  config: MachineConfigInput,
  sha256: string,
  recovery: RecoveryPlan | undefined,
): MachineConfigInput {
  const { cluster } = config;
  const suffix = recovery ? `-${sha256Hex(canonicalJson(recovery.directors)).slice(0, 8)}` : '';
  const etcd = { ...cluster.etcd, token: cluster.etcd.token + suffix, restore: { sha256 } };
  const discovery = { ...cluster.discovery, token: cluster.discovery.token + suffix };
  return { ...config, cluster: { ...cluster, etcd, discovery } };
}

/**
 * Plans the steps that swap directors in a restore. The new director boots and gets its certificates while the old ones
 * are still serving. Then the old ones are stopped, and the snapshot is copied to the new one. An abort deletes the new
 * director and then starts the old ones again.
 */
function directorSteps(
  { spec, facts, zone, imageId, machines }: ZoneOverview,
  directors: Directors,
  { key, versionId, sha256, bytes, lastRevision }: SnapshotRecord,
  userDataOf: RenderUserData,
): PlannedStep[] {
  if (facts === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot restore zone "${zone}": its zone manifest does not record the AMI and the S3 bucket of the zone (no "facts" field), because an earlier version of zonewright created it`,
    );
  const { machine, recovery } = directors;
  const borders = machines.flatMap((name) => {
    const named = parseMachineName(name);
    return named?.role === 'border' ? [planMachineInSlot(spec, 'border', named.slot)] : [];
  });
  const layout = zoneLayoutWithMachines(spec, { ...facts, imageId }, [...borders, machine]);
  // A displaced director that keeps its etcd volume also keeps its network interface, which the new one borrows.
  const borrowed = recovery?.displaced?.hasVolume === true ? networkInterfaceStep(machine.name) : undefined;
  const own = machineSteps(layout, (config) => userDataOf(restoringConfig(config, sha256, recovery))).filter(
    ({ step }) => step.startsWith(machineStepIdPrefix(machine.name)) && step !== borrowed,
  );
  const common = { name: `${layout.domain}-${machine.name}`, role: 'director' };
  const stops = directorsToStop(directors).map((old): PlannedStep => ({
    ...common,
    step: stopInstanceStepId(old.machine),
    kind: 'instance-halt',
    summary: `stopping ${old.machine}, which is kept until the zone works again`,
    plan: { instanceId: old.instanceId },
    after: [certificatesStep(machine.name)],
    undoneLast: true,
  }));
  return [
    ...withZoneTags(layout, own),
    ...stops,
    {
      ...common,
      step: snapshotCopyStepId(machine.name),
      kind: 'snapshot-copy',
      summary: `copying the etcd snapshot to ${machine.name}`,
      plan: {
        bucket: facts.bucket,
        from: { key, versionId },
        sha256,
        bytes,
        // A minimum. The workflow increases the bump if it knows of higher etcd revisions when the step runs.
        bumpRevision: etcdRevisionBumpForRestore({ lastRevision }, []),
        roleId: output(iamRoleStep('director')),
        instanceId: output(instanceStep(machine.name)),
        ...(facts.storePrefix === '' ? {} : { storePrefix: facts.storePrefix }),
      },
      after: stops.map(({ step }) => step),
    },
  ];
}

/**
 * Returns the snapshot of a backup to restore from. A partly proven backup is accepted, because it might be the only
 * one.
 *
 * @throws {ZonewrightError} `InvalidInput` unless the backup belongs to this zone and has passed a test restore
 */
export function requireProvenSnapshot(
  { zone, domain, createdAt }: Pick<ZoneOverview, 'zone' | 'domain' | 'createdAt'>,
  { backup, state, claim, snapshot, unreadable, unavailable }: Backup,
): SnapshotRecord {
  const refuse = (why: string) =>
    new ZonewrightError('InvalidInput', `Cannot restore zone "${zone}" from backup "${backup}": ${why}`);
  if (unreadable !== undefined) throw refuse(unreadable.join('\n'));
  if (claim === undefined || claim.zone !== zone || claim.domain !== domain)
    throw refuse(
      `it belongs to ${claim ? `zone "${claim.domain}"` : 'an unknown zone'}, expected "${domain}"`,
    );
  if (claim.zoneCreatedAt !== createdAt)
    throw refuse(
      `it belongs to a zone of the same name that was created at ${claim.zoneCreatedAt}; this one was created at ${createdAt}`,
    );
  if (unavailable !== undefined) throw refuse(unavailable);
  if (!isProven({ state }) || snapshot === undefined)
    throw refuse(
      `it is ${state}, expected a proven one; "zonewright etcd prove ${zone} ${backup}" proves it`,
    );
  return snapshot;
}
