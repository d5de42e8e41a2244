import { ZonewrightError } from '../../errors.ts';
import type { SnapshotRecord } from '../../etcd/backup.ts';
import { isProven, type Backup } from '../../etcd/catalogue.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { dependenciesOf, output, type PlannedStep, type StepName } from '../../plan.ts';
import { iamRoleStep } from '../steps/access-steps.ts';
import { maxDirectors } from '../layout/addresses.ts';
import { zoneLayoutWithMachines, planMachineInSlot, type MachinePlan } from '../layout/layout.ts';
import { machineStepIdPrefix, parseMachineName } from '../layout/machine-names.ts';
import { certificatesStep, instanceStep, machineSteps, type RenderUserData } from '../steps/machine-steps.ts';
import {
  zoneOverview,
  assertZoneActive,
  resourceRefsByStep,
  type ManifestEntry,
  type ResourceRef,
  type ZoneOverview,
  type ZoneManifest,
} from '../state/manifest.ts';
import { withZoneTags } from '../steps/tagged-steps.ts';
import { requireExistingResources } from '../state/used-by.ts';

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
  /** The director to replace. It is stopped first, and removed once the zone works again. */
  readonly old: { readonly machine: string; readonly instanceId: string };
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
 * revision without any backup recording that. The new revision is therefore also at least the current time in
 * microseconds, which is safe because etcd never writes a million revisions per second.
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
  return Math.max(highest + REVISION_MARGIN, nowMs * 1_000) - Number(lastRevision);
}

export const stopInstanceStepId = (machine: string): StepName<'instance-halt'> =>
  `${machineStepIdPrefix(machine)}halt`;
export const snapshotCopyStepId = (machine: string): StepName<'snapshot-copy'> =>
  `${machineStepIdPrefix(machine)}snapshot`;

/**
 * Plans a restore. Pure, so the CLI and the workflow compute the same plan.
 *
 * @param userDataOf renders the machine's user data: `nodeUserData` of `machine/`
 * @throws {ZonewrightError} `InvalidInput` for a backup that is not proven or of another zone; `Conflict` for a zone
 *   that cannot be restored this way
 */
export function planRestore(manifest: ZoneManifest, backup: Backup, userDataOf: RenderUserData): RestorePlan {
  const about = zoneOverview(manifest);
  assertZoneActive(about);
  const snapshot = requireProvenSnapshot(about, backup);
  const { zone, environment, domain } = about;
  const old = oldDirector(about, manifest.made);
  const machine = freshDirector(about);
  const steps = directorSteps(about, machine, old, snapshot, userDataOf);
  const made = new Set(steps.map(({ step }) => step));
  const needs = [...new Set(steps.flatMap(dependenciesOf))].filter((step) => !made.has(step)).toSorted();
  const uses = requireExistingResources(steps, needs, manifest.made, `Cannot restore zone "${zone}"`);
  const { key, versionId, sha256, bytes, nonce, lastRevision } = snapshot;
  const plan = {
    zone,
    environment,
    domain,
    backup: backup.backup,
    old,
    machine,
    steps,
    uses,
    zoneCreatedAt: about.createdAt,
    snapshot: { key, versionId, sha256, bytes, nonce, lastRevision },
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ restore: plan })) };
}

function oldDirector({ zone, machines }: ZoneOverview, parts: readonly ManifestEntry[]): RestorePlan['old'] {
  const directors = machines.filter((name) => parseMachineName(name)?.role === 'director');
  const [machine, ...others] = directors;
  const instanceId = resourceRefsByStep(parts).get(instanceStep(machine ?? ''))?.id;
  if (machine !== undefined && instanceId !== undefined && others.length === 0)
    return { machine, instanceId };
  throw new ZonewrightError(
    'Conflict',
    `Cannot restore zone "${zone}": it has ${directors.length} directors (${directors.join(', ')}), but a restore needs exactly 1; remove the others first with "zonewright node remove"`,
  );
}

function freshDirector({ zone, spec, machines }: ZoneOverview): MachinePlan {
  const free = Array.from({ length: maxDirectors(spec) }, (_, slot) => slot).find(
    (slot) => !machines.includes(`director-${slot}`),
  );
  if (free !== undefined) return planMachineInSlot(spec, 'director', free);
  throw new ZonewrightError(
    'Conflict',
    `Cannot restore zone "${zone}": no director slot is free for the new director that the restore launches`,
  );
}

/**
 * Plans the steps that swap directors in a restore. The new director boots and gets its certificates while the old one
 * is still serving. Then the old one is stopped, and the snapshot is copied to the new one. An abort deletes the new
 * director and then starts the old one again.
 */
function directorSteps(
  { spec, facts, zone, imageId, machines }: ZoneOverview,
  machine: MachinePlan,
  old: RestorePlan['old'],
  { key, versionId, sha256, bytes, lastRevision }: SnapshotRecord,
  userDataOf: RenderUserData,
): PlannedStep[] {
  if (facts === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot restore zone "${zone}": its zone manifest does not record the AMI and the S3 bucket of the zone (no "facts" field), because an earlier version of zonewright created it`,
    );
  const borders = machines.flatMap((name) => {
    const named = parseMachineName(name);
    return named?.role === 'border' ? [planMachineInSlot(spec, 'border', named.slot)] : [];
  });
  const layout = zoneLayoutWithMachines(spec, { ...facts, imageId }, [...borders, machine]);
  const restore = { sha256 };
  const own = machineSteps(layout, (config) =>
    userDataOf({ ...config, cluster: { ...config.cluster, etcd: { ...config.cluster.etcd, restore } } }),
  ).filter(({ step }) => step.startsWith(machineStepIdPrefix(machine.name)));
  const common = { name: `${layout.domain}-${machine.name}`, role: 'director' };
  return [
    ...withZoneTags(layout, own),
    {
      ...common,
      step: stopInstanceStepId(old.machine),
      kind: 'instance-halt',
      summary: `halting ${old.machine}, which is kept until the zone works again`,
      plan: { instanceId: old.instanceId },
      after: [certificatesStep(machine.name)],
      undoneLast: true,
    },
    {
      ...common,
      step: snapshotCopyStepId(machine.name),
      kind: 'snapshot-copy',
      summary: `giving ${machine.name} the snapshot to start from`,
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
      after: [stopInstanceStepId(old.machine)],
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
  { backup, state, claim, snapshot, unreadable }: Backup,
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
  if (!isProven({ state }) || snapshot === undefined)
    throw refuse(
      `it is ${state}, expected a proven one; "zonewright etcd prove ${zone} ${backup}" proves it`,
    );
  return snapshot;
}
