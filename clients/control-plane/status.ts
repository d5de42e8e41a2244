/** Judges the control plane by EC2, by the machine's own report, and by using it from this computer. */
import { probe } from '../../connections/temporal-probe.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { personWithArn } from '../../domain/access.ts';
import {
  REPORT_INTERVAL_MS,
  type Installation,
  type MachineReport,
  sharedContextOf,
} from '../../domain/control-plane/installation.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { instanceStep } from '../../domain/plans/control-plane/steps.ts';
import { describeActor } from '../access/credentials.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { connectedContext } from './local-context.ts';
import { readReport, readSettings } from '../../connections/control-plane/documents.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';
import { lastingIdentity } from '../../domain/aws/identities.ts';
import { findInstance } from './machine.ts';
import type { Instance } from '@aws-sdk/client-ec2';
import { groupWarnings } from './replacement-group.ts';
import { alertWarnings, alertEmailOf } from './alerts.ts';

/** Allows for a long copy of the database, and for this computer's clock. */
const OUTDATED_MS = 10 * REPORT_INTERVAL_MS;

export async function readStatus(
  account: ControlPlaneAccount,
  record: Installation,
): Promise<ControlPlaneStatus> {
  const { wanted, availabilityZone } = record;
  const instance = await findInstance(account, record);
  const instanceId = instance?.InstanceId ?? record.resources[instanceStep(record)] ?? null;
  const instanceState = instance?.State?.Name ?? 'missing';
  const last = await readReport(account);
  const report = isReportOf(record, instance, last) && last.settings === wanted.settings ? last : undefined;
  const inside = instanceState === 'running' ? problemsIn(report) : [`the instance is ${instanceState}`];
  const { problems = [], warnings = [] } =
    inside.length > 0 ? { problems: inside } : await checkFromOutside(account, record);
  return {
    healthy: problems.length === 0,
    problems,
    warnings: [...(report?.warnings ?? []), ...(report?.overdueBackups ?? []), ...warnings],
    usage: report?.usage ?? null,
    temporal: report?.temporal ?? null,
    address: record.address ?? null,
    release: wanted.release,
    imageId: wanted.imageId,
    instanceId,
    instanceState,
    instanceType: wanted.instanceType,
    availabilityZone,
    restarts: report?.restarts ?? 0,
    databaseCopiedAt: last?.databaseCopiedAt ?? null,
    unfinished: record.unfinished ?? null,
  };
}

/** Adds what would keep a failure from being repaired or reported. */
export async function withSafeguardWarnings(
  account: ControlPlaneAccount,
  record: Installation,
  status: ControlPlaneStatus,
): Promise<ControlPlaneStatus> {
  return { ...status, warnings: [...status.warnings, ...(await safeguardWarnings(account, record))] };
}

const UNADOPTED =
  'the zones are not adopted yet after the move to another Temporal; if that command was interrupted, run "zonewright control-plane update"';

export async function safeguardWarnings(
  account: ControlPlaneAccount,
  record: Installation,
): Promise<string[]> {
  const found = await Promise.all([
    groupWarnings(account, record).catch(
      (error: unknown) => `cannot check the Auto Scaling group: ${reasonOf(error)}`,
    ),
    alertEmailOf(account, record.wanted)
      .then((email) => alertWarnings(account, email))
      .catch((error: unknown) => `cannot check the alarms: ${reasonOf(error)}`),
  ]);
  const isUnadopted = record.moving && record.unfinished === undefined;
  return [...found.flat(), ...(isUnadopted ? [UNADOPTED] : [])];
}

/** A replacement has the number of the lost instance, whose last report is still in the bucket. */
export const isReportOf = (
  { machineNumber }: Installation,
  instance: Instance | undefined,
  report: MachineReport | undefined,
): report is MachineReport =>
  report?.machineNumber === machineNumber && Date.parse(report.at) >= Number(instance?.LaunchTime ?? 0);

export const isReportOutdated = ({ at }: MachineReport): boolean => Date.now() - Date.parse(at) > OUTDATED_MS;

/** In the words of our own check, and of SQLite. */
const DAMAGE = /database is damaged|disk image is malformed|file is not a database/;

function problemsIn(report: MachineReport | undefined): readonly string[] {
  if (report === undefined) return ['the machine has not reported yet'];
  if (isReportOutdated(report)) return [`the machine has not reported since ${report.at}`];
  const isDamaged = report.problems.length > 0 && report.log.slice(-100).some((line) => DAMAGE.test(line));
  return [
    ...report.problems,
    ...(isDamaged ? ['the database is damaged: run "zonewright control-plane up --restore-database"'] : []),
  ];
}

/** Logs in and runs a workflow. An administrator who is not in `people` can only try the port. */
async function checkFromOutside(
  account: ControlPlaneAccount,
  { wanted, address = '' }: Installation,
): Promise<{ problems?: string[]; warnings?: string[] }> {
  const settings = await readSettings(account, wanted);
  const context = connectedContext(account.context, settings, address);
  const { arn } = account.caller;
  try {
    await probe(context.temporal.address);
    if (personWithArn(sharedContextOf(settings).people ?? {}, arn) === undefined)
      return { warnings: [`you cannot log in: "${lastingIdentity(arn)}" is not listed under "people"`] };
    const client = await connectTemporal(context);
    await describeActor(client, arn).finally(() => client.connection.close());
    return {};
  } catch (error) {
    return { problems: [`this computer cannot use ${context.temporal.address}: ${reasonOf(error)}`] };
  }
}

function temporalLines({ temporal, databaseCopiedAt }: ControlPlaneStatus): string[] {
  if (temporal?.address) return [`temporal  namespace "${temporal.namespace}" at ${temporal.address}`];
  return [
    ...(temporal?.version ? [`temporal  embedded, ${temporal.version}`] : []),
    `database  ${databaseCopiedAt === null ? 'not copied by this machine yet' : `copied to the bucket at ${databaseCopiedAt}`}`,
  ];
}

export const statusText = (status: ControlPlaneStatus): string =>
  [
    `health    ${status.healthy ? 'healthy' : status.problems.join('; ')}`,
    `address   ${status.address ?? 'none yet'}`,
    `release   ${status.release} (${status.imageId})`,
    `instance  ${status.instanceId ?? 'none'}, ${status.instanceType} in ${status.availabilityZone}`,
    ...temporalLines(status),
    ...(status.usage
      ? [
          `in use    ${status.usage.memoryPercent}% of the memory, ${status.usage.dataVolumePercent}% of the data volume, ${status.usage.rootVolumePercent}% of the root volume`,
        ]
      : []),
    ...status.warnings.map((warning) => `warning: ${warning}`),
    ...(status.unfinished === null
      ? []
      : [
          `"zonewright control-plane ${status.unfinished}" has not finished; if it was interrupted, run it again`,
        ]),
  ].join('\n');
