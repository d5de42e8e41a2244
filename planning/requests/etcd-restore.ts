import { formatDuration } from '../../domain/durations.ts';
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { skippedChecksText } from '../../domain/etcd/proof.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { monitoringDataOn } from '../../domain/zone/state/monitoring-data.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { RestorePlan } from '../../domain/plans/etcd/restore.ts';
import { type RecoveryPlan, needsRecovery } from '../../domain/plans/etcd/restore-recovery.ts';
import { withNamedOutages, type ObservedMachine } from '../../domain/zone/state/control-plane.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { chooseBackupToRead } from '../etcd/backups.ts';
import { readZoneStateForManifest } from '../zones/zone-state.ts';
import { describeControlPlane } from '../../connections/ec2-readers.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { formatPlanTime } from '../../domain/text/time.ts';
import { computePlan } from '../compute-plan.ts';

/** Plans a restore. Problems with the backup or the zone are reported before the operation starts. */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name, backup: wanted, avoid }: ParsedShortInput<'EtcdRestore'>,
): Promise<OperationRequest<'EtcdRestore'>> {
  const manifest = await findActiveZone(name, context);
  await assertSupportedZone(context, manifest, 'EtcdRestore');
  const { zone, environment } = manifest;
  // "latest" selects only a backup that passed every check of its test restore. Users can name a backup for which
  // some checks were skipped ("partly proven"), and the plan then warns about it.
  const { backup, warnings } = await chooseBackupToRead(context, zone, wanted);
  if (!isProven(backup)) {
    const message = `Cannot restore zone "${zone}" from backup "${backup.backup}": it is ${backup.state}`;
    const expectation = `a proven backup; prove it with "zonewright etcd prove ${zone} ${backup.backup}"`;
    throw new ClientError('refused', message, { expectation });
  }
  const observed = await withAws(context, (aws) => describeControlPlane(aws, manifest));
  const input = {
    zone,
    environment,
    backup: backup.backup,
    bucket: context.store.bucket,
    ...(needsRecovery(manifest, withNamedOutages(observed, manifest, avoid)) && { recover: true as const }),
    ...(avoid !== undefined && { avoid }),
  };
  const { seen: _seen, ...plan } = await computePlan(context, 'EtcdRestore', input, {
    manifest: async () => manifest,
    backup: async () => ({ ...backup, seen: [] }),
    controlPlane: async () => observed,
  });
  const { steps, recovery, ...shown } = plan;
  const monitoringData = [
    ...(recovery?.borders ?? []).map(({ remove }) => remove),
    ...(recovery?.optional ?? []),
  ].flatMap(({ machine }) => monitoringDataOn(machine, manifest.made));
  return {
    type: 'EtcdRestore',
    id: `restore-${zone}`,
    question: `Restore etcd of ${plan.domain} from ${plan.backup}?`,
    plan: planText(plan, backup, [
      ...warnings.map((warning) => `warning   ${warning}`),
      ...(await servicesLines(context, manifest, backup)),
      ...monitoringData.map((data) => `deletes   ${data}`),
    ]),
    destroys: [
      `everything that was written to etcd after ${formatPlanTime(backup.startedAt)}, and the pods that are not in the backup`,
      ...(recovery?.directors ?? [plan.old]).map(({ machine }) => `machine ${machine}`),
      ...(recovery?.borders ?? []).map(({ remove }) => `machine ${remove.machine}`),
      ...(recovery?.optional ?? []).flatMap(({ machine, instanceId }) =>
        instanceId ? `machine ${machine}` : [],
      ),
      ...monitoringData,
    ],
    document: {
      ...shown,
      ...(recovery && { recovery: recoverySummary(recovery) }),
      steps: steps.map(({ step, kind, summary }) => ({ step, kind, summary })),
    },
    hash: plan.hash,
    input,
    done: restoredText,
  };
}

/** Lists the services changed and unchanged since the backup. A damaged services record does not block a restore. */
async function servicesLines(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  { startedAt }: Backup,
): Promise<string[]> {
  const found = await withAws(context, (aws) =>
    readZoneStateForManifest(aws, context.store.bucket, manifest),
  ).catch((error: Error) => error);
  if (found instanceof Error) return [`services  unknown (${found.message})`];
  const all = Object.keys(found.recorded).toSorted();
  const changed = all.filter((name) => Date.parse(found.recorded[name]?.at ?? '') >= Date.parse(startedAt));
  const same = all.filter((name) => !changed.includes(name));
  return [
    `services  changed since the backup, will be reverted or removed: ${changed.join(', ') || 'none'}`,
    `          unchanged: ${same.join(', ') || 'none'}\n          if a service was removed after the backup, the restore starts its pods again`,
  ];
}

function planText(
  plan: RestorePlan,
  { startedAt, state, proofs: [proof] }: Backup,
  notes: readonly string[],
): string {
  const { domain, backup, snapshot, recovery, hash } = plan;
  const age = formatDuration(Date.now() - Date.parse(startedAt));
  return [
    `restore etcd of ${domain}, plan ${hash.slice(0, 12)}`,
    `from      ${backup}, ${age} old, revision ${snapshot.lastRevision}; later writes are lost`,
    ...(state === 'partly proven'
      ? [`warning   not compared: ${skippedChecksText(proof?.checks ?? [])}`]
      : []),
    ...notes,
    'volumes   keep their contents; those created since the backup lose their claims and stay in the account',
    ...(plan.encryptsSecrets
      ? ['Secrets   encrypted at the end, if the backup holds unencrypted ones; etcd is then defragmented']
      : []),
    ...(recovery === undefined ? swapLines(plan) : recoveryLines(plan, recovery)),
  ].join('\n');
}

const swapLines = ({ old, machine }: RestorePlan): string[] => [
  `first     take and prove a safety backup of the current state`,
  `director  ${machine.name}, a new ${machine.instanceType} at ${machine.privateIp}`,
  `replaces  ${old.machine} (${old.instanceId}): stopped, restarted on rollback, removed at the end`,
  `stops     the zone's Kubernetes API, from when ${old.machine} stops until ${machine.name} responds; pods that are not in the backup are terminated`,
  `cannot be undone once the zone is healthy again: ${old.machine} is deleted, and later writes exist only in the safety backup`,
];

const recoverySummary = ({ borders, joins, ...rest }: RecoveryPlan) => ({
  ...rest,
  borders: borders.map(({ remove }) => remove.machine),
  joins: joins.map(({ machine }) => machine.name),
});

const SAFETY_TEXTS: Readonly<Record<RecoveryPlan['quorum'], string>> = {
  running: 'first     take and prove a safety backup of the current state',
  stopped:
    'warning   too few directors are running for a safety backup, so the restore asks before it continues; starting the stopped ones in EC2 loses no data',
  terminated: 'warning   there is no safety backup, because too few directors are left for a quorum',
};

function recoveryLines({ zone, machine }: RestorePlan, recovery: RecoveryPlan): string[] {
  const { directors, displaced, quorum, borders, joins, optional } = recoverySummary(recovery);
  const volumes = directors.filter(({ state, hasVolume }) => state === 'terminated' && hasVolume);
  const lines = [
    borders.length > 0 &&
      `borders   ${borders.join(', ')}: not working, replaced first at the same addresses; an abort does not undo this`,
    SAFETY_TEXTS[quorum],
    volumes.length > 0 &&
      `warning   the etcd volumes of ${volumes.map((one) => one.machine).join(', ')} still exist; "zonewright node replace ${zone} <director>" starts a director from its volume`,
    `director  ${machine.name}, a new ${machine.instanceType} at ${machine.privateIp}`,
    ...directors.map((one) => `replaces  ${oldDirectorText(one, one.machine === displaced?.machine)}`),
    joins.length > 0 && `joins     ${joins.join(', ')}, once the old directors are deleted`,
    optional !== undefined &&
      `last      a new machine for ${optional.map((one) => one.machine).join(', ')}; the restore succeeds even if that fails`,
    `stops     the zone's Kubernetes API until ${machine.name} responds; pods that are not in the backup are terminated`,
    'cannot be undone once the zone is healthy again: the old directors and their etcd data are deleted',
  ];
  return lines.filter((line) => line !== false);
}

function oldDirectorText({ machine, instanceId, state }: ObservedMachine, isDisplaced: boolean): string {
  const name = `${machine} (${instanceId ?? 'no instance'}, ${state})`;
  if (state === 'terminated') return `${name}: its remaining resources are removed`;
  if (isDisplaced)
    return `${name}: terminated first, because no slot is free; after a rollback it needs a replacement, which starts by itself if there is a safety backup`;
  return `${name}: ${state === 'running' ? 'stopped, restarted on rollback, ' : ''}removed at the end`;
}

const restoredText = ({
  zone,
  backup,
  director,
  safety,
  revision,
  joined,
  borders,
  down,
  problems = [],
}: OperationResult<'EtcdRestore'>): string =>
  [
    `${zone} is restored from ${backup} at revision ${revision}; ${director.machine} runs on instance ${director.instanceId}`,
    ...(joined === undefined ? [] : [`directors joined: ${joined.join(', ')}`]),
    ...(borders === undefined ? [] : [`borders replaced: ${borders.join(', ')}`]),
    ...(down === undefined ? [] : [`still down: ${down.join(', ')}; see "zonewright zone show ${zone}"`]),
    ...problems.map((problem) => `warning: ${problem}`),
    ...(safety === undefined ? [] : [`the previous state is in backup ${safety}`]),
  ].join('\n');
