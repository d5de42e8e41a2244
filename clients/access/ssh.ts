/** Configures OpenSSH for a zone. User and host certificates authenticate both sides, so there is no host key prompt. */
import { writeFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { join as shellJoin } from 'shlex';
import { withAws } from '../../connections/aws.ts';
import { loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findZone } from '../../planning/zones/find-zone.ts';
import {
  findMachine,
  listZoneMachines,
  describeMachineStates,
  type MachineState,
} from '../../planning/zones/machines.ts';
import { requestZoneCredentials, type ZoneCredentials } from './credentials.ts';
import { requireSsh } from './programs.ts';
import { admitCommand, zoneFileName, admitsRange, ownAddressRange } from './own-address.ts';

export interface SshAccess {
  readonly manifest: ZoneManifest;
  readonly entry: ZoneCredentials;
  /** The requested machine. Default: a running border. */
  readonly machine: MachineState;
  /** Temporary folder with the key and SSH config. It is deleted afterwards. */
  readonly folder: string;
  /** The arguments to pass to `ssh` first. They select a config in which machine names work as host names. */
  readonly sshArgs: readonly string[];
}

/**
 * Calls `body` with an SSH configuration that reaches a zone's machine through a border, the only public entry point.
 *
 * @param node any name of a machine, or `border` for any running border. If omitted, the border is only used for port
 *   forwarding, which needs no cluster-admin role.
 * @throws {ClientError} if the machine does not exist, SSH is closed, or the user has no access
 */
export async function withSsh<T>(
  zone: string,
  node: string | undefined,
  body: (access: SshAccess) => Promise<T>,
): Promise<T> {
  const context = loadContext();
  const manifest = await findZone(zone, context);
  await checkOwnAddress(context, manifest);
  requireSsh();
  const name = node === undefined || node === 'border' ? undefined : findMachine(manifest, node).machine;
  const entry = await requestZoneCredentials(manifest.zone);
  if (node !== undefined && entry.may !== 'cluster-admin')
    throw new ClientError(
      'refused',
      `Cannot connect to "${node}": ${entry.person} only has the role ${entry.may}`,
      {
        expectation: 'a user with the role "cluster-admin"; use "zone tunnel" to reach the API server',
      },
    );
  const machines = await withAws(context, (aws) => describeMachineStates(aws, listZoneMachines(manifest)));
  const border = firstRunning(machines.filter(({ role }) => role === 'border'));
  const machine = name === undefined ? border : firstRunning(machines.filter((one) => one.machine === name));
  using folder = mkdtempDisposableSync(join(tmpdir(), 'zonewright-ssh-'));
  const write = (file: string, text: string) => writeFileSync(join(folder.path, file), text, { mode: 0o600 });
  write('key', entry.privateKey);
  write('key-cert.pub', `${entry.sshCertificate}\n`);
  const hostCas = [entry.sshAuthority, entry.otherSshAuthority ?? []].flat();
  write('known_hosts', hostCas.map((ca) => `@cert-authority * ${ca}\n`).join(''));
  write('config', configOf(folder.path, machines, border.machine));
  return await body({
    manifest,
    entry,
    machine,
    folder: folder.path,
    sshArgs: ['-F', join(folder.path, 'config')],
  });
}

/** Returns the first running machine. @throws {ClientError} if none is running */
function firstRunning(machines: readonly MachineState[]): MachineState {
  const found = machines.find(({ state }) => state === 'running');
  if (found !== undefined) return found;
  const [{ machine, state } = { machine: 'a border', state: 'gone' }] = machines;
  throw new ClientError('failed', `Cannot reach "${machine}": it is ${state}`);
}

/** Quotes arguments so that the remote shell passes them on unchanged. */
export const quoteShellCommand = (words: readonly string[]): string => shellJoin([...words]);

/** @throws {ClientError} if the zone allows SSH from no address range */
async function checkOwnAddress(context: ZonewrightContext, { domain, spec }: ZoneManifest): Promise<void> {
  const { sshFrom } = spec.border;
  const range = await ownAddressRange(context);
  const advice = (): string => `to admit your address, run: ${admitCommand(zoneFileName(spec), range)}`;
  if (sshFrom.length === 0)
    throw new ClientError(
      'refused',
      `Cannot connect to "${domain}": SSH is closed because "border.sshFrom" is empty`,
      {
        expectation: `your address range in "border.sshFrom" of the zone file; ${advice()}`,
      },
    );
  // The connection is still tried, because a VPN can give this computer another address toward the border.
  if (range !== undefined && !admitsRange(sshFrom, range))
    process.stderr.write(`warning: "border.sshFrom" of ${domain} lacks ${range}; ${advice()}\n`);
}

/** Renders the SSH client config for a zone's machines: https://man.openbsd.org/ssh_config */
const configOf = (folder: string, machines: readonly MachineState[], border: string): string =>
  [
    ...machines.flatMap(({ machine, role, node = '', publicIp, privateIp }) => [
      `Host ${machine}`,
      `  HostName ${role === 'border' ? publicIp : privateIp}`,
      // The host name in the machine's SSH certificate.
      `  HostKeyAlias ${node}`,
      ...(role === 'border' ? [] : [`  ProxyJump ${border}`]),
    ]),
    'Host *',
    '  User root',
    `  IdentityFile ${folder}/key`,
    `  CertificateFile ${folder}/key-cert.pub`,
    '  IdentitiesOnly yes',
    '  IdentityAgent none',
    '  PreferredAuthentications publickey',
    `  UserKnownHostsFile ${folder}/known_hosts`,
    '  GlobalKnownHostsFile /dev/null',
    '  StrictHostKeyChecking yes',
    '  UpdateHostKeys no',
    '  ConnectTimeout 10',
    '  ServerAliveInterval 30',
    '  LogLevel ERROR',
    '',
  ].join('\n');
