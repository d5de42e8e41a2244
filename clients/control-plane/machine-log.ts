/** The log of the control plane's machine. It reaches the bucket only if the volume, the network and the role work. */
import { reasonOf } from '../../domain/failures/failure.ts';
import { instanceStep } from '../../domain/plans/control-plane/steps.ts';
import type { Installation } from '../../domain/control-plane/installation.ts';
import { isReportOutdated } from './status.ts';
import { readConsoleLines } from '../access/boot-logs.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { readReport } from './state/documents.ts';

const CONSOLE_LINES = 200;

/** Returns the reported log, followed by the console if the machine has never reported or has stopped reporting. */
export async function readMachineLog(
  account: ControlPlaneAccount,
  record: Installation,
): Promise<readonly string[]> {
  const report = await readReport(account);
  const instanceId = record.resources[instanceStep(record)];
  const reported = report?.log ?? [];
  if (
    instanceId === undefined ||
    (report?.machineNumber === record.machineNumber && !isReportOutdated(report))
  )
    return reported;
  const lines = await readConsoleLines(account.aws, instanceId, true).catch((error: unknown) => [
    `cannot be read: ${reasonOf(error)}`,
  ]);
  const shown = lines.length > 0 ? lines.slice(-CONSOLE_LINES) : ['EC2 has no output yet'];
  return [...reported, ...shown.map((line) => `[console of ${instanceId}] ${line}`)];
}
