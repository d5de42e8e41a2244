/** Judges the control plane by EC2, by the machine's own report, and by using it from this computer. */
import { describeInstances } from '../../connections/ec2-readers.ts';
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
import { readReport, readSettings } from './state/documents.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';
import { lastingIdentity } from '../../domain/aws/identities.ts';

/** Allows for a long copy of the database, and for this computer's clock. */
const OUTDATED_MS = 10 * REPORT_INTERVAL_MS;

export async function readStatus(
  account: ControlPlaneAccount,
  record: Installation,
): Promise<ControlPlaneStatus> {
  const { wanted, availabilityZone } = record;
  const instanceId = record.resources[instanceStep(record)] ?? null;
  const [instance] =
    instanceId === null
      ? []
      : await describeInstances(account.aws, [{ Name: 'instance-id', Values: [instanceId] }]);
  const instanceState = instance?.State?.Name ?? 'missing';
  const last = await readReport(account);
  const report =
    last?.machineNumber === record.machineNumber && last.settings === wanted.settings ? last : undefined;
  const inside = instanceState === 'running' ? problemsIn(report) : [`the instance is ${instanceState}`];
  const { problems = [], warnings = [] } =
    inside.length > 0 ? { problems: inside } : await checkFromOutside(account, record);
  return {
    healthy: problems.length === 0,
    problems,
    warnings: [...(report?.warnings ?? []), ...warnings],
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

export const isReportOutdated = ({ at }: MachineReport): boolean => Date.now() - Date.parse(at) > OUTDATED_MS;

function problemsIn(report: MachineReport | undefined): readonly string[] {
  if (report === undefined) return ['the machine has not reported yet'];
  if (isReportOutdated(report)) return [`the machine has not reported since ${report.at}`];
  return report.problems;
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

export const statusText = (status: ControlPlaneStatus): string =>
  [
    `health    ${status.healthy ? 'healthy' : status.problems.join('; ')}`,
    `address   ${status.address ?? 'none yet'}`,
    `release   ${status.release} (${status.imageId})`,
    `instance  ${status.instanceId ?? 'none'}, ${status.instanceType} in ${status.availabilityZone}`,
    `database  ${status.databaseCopiedAt === null ? 'not copied by this machine yet' : `copied to the bucket at ${status.databaseCopiedAt}`}`,
    ...status.warnings.map((warning) => `warning: ${warning}`),
    ...(status.unfinished === null
      ? []
      : [
          `"zonewright control-plane ${status.unfinished}" has not finished; if it was interrupted, run it again`,
        ]),
  ].join('\n');
