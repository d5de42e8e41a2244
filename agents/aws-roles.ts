/** Runs as `zonewright-aws-roles.service` on the directors of a zone with `awsRoles`. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { startAwsRolesWebhook } from './aws-roles/webhook.ts';
import { MachineFiles } from './host/files.ts';
import { readMachineConfig, runUntilStopped } from './host/settings.ts';

await startAwsRolesWebhook(new MachineFiles('/'), readMachineConfig().region);
await promisify(execFile)('systemd-notify', ['--ready']);
await runUntilStopped((signal) => once(signal, 'abort'));
