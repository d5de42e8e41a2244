import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { uncomparedOf } from '../../domain/etcd/proof.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { planRestore, type RestorePlan } from '../../domain/zone/operations/restore.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { backupsOf, chooseBackup } from '../etcd/backups.ts';
import { readZoneStateIn } from '../services/zone-state.ts';
import { duration } from '../terminal/output.ts';
import { activeZone } from '../zones/find-zone.ts';
import { mustHaveBordersFor, mustHaveUsableImage } from '../zones/releases.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';
import { deprecatedRestoreFields } from '../terminal/deprecated-fields.ts';

/** Everything that is wrong with the backup or the zone is said before anything starts. */
export async function prepareEtcdRestore(
  { context }: Sources,
  name: string,
  wanted: string,
): Promise<OperationRequest<'EtcdRestore'>> {
  const manifest = await activeZone(name, context);
  await mustHaveBordersFor(context, manifest, { type: 'EtcdRestore' });
  const { zone, environment } = manifest;
  // The latest is one without doubts; who names one that is proven in part is told them in the plan.
  const isFit = ({ state }: Backup): boolean => state === 'proven';
  const what = 'proven backup';
  const backup = chooseBackup(await backupsOf(context, zone), wanted, zone, { isFit, what });
  if (!isProven(backup)) {
    const message = `Cannot restore zone "${zone}" from backup "${backup.backup}": it is ${backup.state}`;
    const expectation = `a proven one; "zonewright etcd prove ${zone} ${backup.backup}" proves it`;
    throw new ClientError(EXIT.refused, message, { expectation });
  }
  await mustHaveUsableImage(context, manifest);
  const plan = planRestore(manifest, backup, nodeUserData);
  const { steps, ...shown } = plan;
  return operationRequest({
    type: 'EtcdRestore',
    id: `restore-${zone}`,
    question: `Restore etcd of ${plan.domain} from ${plan.backup}?`,
    plan: planText(plan, backup, await servicesLines(context, manifest, backup)),
    document: {
      ...shown,
      ...deprecatedRestoreFields(plan.uses),
      steps: steps.map(({ step, kind, summary }) => ({ step, kind, summary })),
    },
    hash: plan.hash,
    input: { zone, environment, backup: plan.backup, bucket: context.store.bucket },
    done: restoredText,
  });
}

/** Which services the backup has as they are now. A zone whose record is damaged can still be restored. */
async function servicesLines(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  { startedAt }: Backup,
): Promise<string[]> {
  const found = await withAws(context, (aws) => readZoneStateIn(aws, context.store.bucket, manifest)).catch(
    (error: Error) => error,
  );
  if (found instanceof Error) return [`services  unknown (${found.message})`];
  const all = Object.keys(found.recorded).toSorted();
  const changed = all.filter((name) => Date.parse(found.recorded[name]?.at ?? '') >= Date.parse(startedAt));
  const same = all.filter((name) => !changed.includes(name));
  return [
    `services  changed since, and go back to what they were or vanish: ${changed.join(', ') || 'none'}`,
    `          not changed since: ${same.join(', ') || 'none'}; pods of any that was removed since come back`,
  ];
}

function planText(
  { domain, backup, snapshot, old, machine, hash }: RestorePlan,
  { startedAt, state, proofs: [proof] }: Backup,
  services: readonly string[],
): string {
  const age = duration(Date.now() - Date.parse(startedAt));
  return [
    `restore etcd of ${domain}, plan ${hash.slice(0, 12)}`,
    `from      ${backup}, ${age} old, revision ${snapshot.lastRevision}; what was written since is lost`,
    ...(state === 'partly proven' ? [`in doubt  not compared: ${uncomparedOf(proof?.checks ?? [])}`] : []),
    ...services,
    `first     a backup of what is there now, proven`,
    `director  ${machine.name}, a new ${machine.instanceType} at ${machine.privateIp}`,
    `replaces  ${old.machine} (${old.instanceId}): halted, started again if this is given up, removed at the end`,
    `stops     the zone's API, from that halt until ${machine.name} answers; pods that the backup does not know end`,
    `cannot be undone once the zone works again: ${old.machine} is gone for good, and what was written since is in that first backup alone`,
  ].join('\n');
}

const restoredText = ({ zone, backup, director, safety, revision }: ResultOf<'EtcdRestore'>): string =>
  [
    `${zone} runs on ${backup} at revision ${revision}; ${director.machine} is ${director.instanceId}`,
    ...(safety === undefined ? [] : [`what was there before is in ${safety}`]),
  ].join('\n');
