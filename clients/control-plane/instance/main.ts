/** The program that systemd runs on the control plane's machine. */
import { execFile } from 'node:child_process';
import { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { clientConfig, machine, store } from './account.ts';
import { Supervisor } from './supervisor.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';

const stopping = new AbortController();
void waitForShutdownSignal().then(() => stopping.abort());
const supervisor = new Supervisor(store, machine.machineNumber, new CloudWatch(clientConfig));

/** systemd restarts the unit once these messages stop. Node cannot write to its datagram socket. */
function feedWatchdog(): void {
  if (!supervisor.isStuck) execFile('systemd-notify', ['READY=1', 'WATCHDOG=1'], () => undefined);
}
feedWatchdog();
setInterval(feedWatchdog, 5_000).unref();

await supervisor.run(stopping.signal);
