/** The log of the control plane's machine. It reaches the bucket only if the volume, the network and the role work. */
import { reasonOf } from '../../domain/failures/failure.ts';
import type { Installation } from '../../domain/control-plane/installation.ts';
import { isReportOutdated, isReportOf } from './status.ts';
import { readConsoleLines } from '../access/boot-logs.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { readReport } from '../../connections/control-plane/documents.ts';
import { findInstance } from './machine.ts';

const CONSOLE_LINES = 200;

/** Returns the reported log, followed by the console if the machine has never reported or has stopped reporting. */
export async function readMachineLog(
  account: ControlPlaneAccount,
  record: Installation,
): Promise<readonly string[]> {
  const report = await readReport(account);
  const instance = await findInstance(account, record);
  const instanceId = instance?.InstanceId;
  const reported = report?.log ?? [];
  if (instanceId === undefined || (isReportOf(record, instance, report) && !isReportOutdated(report)))
    return reported;
  const lines = await readConsoleLines(account.aws, instanceId, true).catch((error: unknown) => [
    `cannot be read: ${reasonOf(error)}`,
  ]);
  const shown = lines.length > 0 ? lines.slice(-CONSOLE_LINES) : ['EC2 has no output yet'];
  return [...reported, ...shown.map((line) => `[console of ${instanceId}] ${line}`)];
}
