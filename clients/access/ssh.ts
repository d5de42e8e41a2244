/** OpenSSH's client with a pass: machines know the person, and the person them, and nobody is asked whether a key is right. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { join as shellJoin } from 'shlex';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { findZone } from '../zones/find-zone.ts';
import { findMachine, machinesOf, machineStates, type MachineState } from '../zones/machines.ts';
import { enter, type Entry } from './credentials.ts';
import { requireSsh } from './programs.ts';

export interface Way {
  readonly manifest: ZoneManifest;
  readonly entry: Entry;
  /** The machine that was meant; the border where none was. */
  readonly machine: MachineState;
  /** Of files that hold the key; gone afterwards. */
  readonly folder: string;
  /** What `ssh` is told first; machines are called by their names then. */
  readonly sshArgs: readonly string[];
}

/**
 * Gives `body` the way to a machine of a zone: through its border, which alone can be reached.
 *
 * @param node by any of its names, or `border` for one that runs; without it only that is passed, which everybody may who
 *   has a pass
 * @throws {ClientError} when there is no such machine, SSH is closed, or the user has no access
 */
export async function withSsh<T>(
  zone: string,
  node: string | undefined,
  body: (way: Way) => Promise<T>,
): Promise<T> {
  const context = loadContext();
  const manifest = await findZone(zone, context);
  mustLetIn(manifest);
  requireSsh();
  const name = node === undefined || node === 'border' ? undefined : findMachine(manifest, node).machine;
  const entry = await enter(manifest.zone);
  if (node !== undefined && entry.may !== 'cluster-admin')
    throw new ClientError(EXIT.refused, `Cannot enter "${node}": ${entry.person} may ${entry.may}`, {
      expectation: 'somebody who may "cluster-admin"; the API server is reached by "zone tunnel"',
    });
  const machines = await withAws(context, (aws) => machineStates(aws, machinesOf(manifest)));
  const border = mustRun(machines.filter(({ role }) => role === 'border'));
  const machine = name === undefined ? border : mustRun(machines.filter((one) => one.machine === name));
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-ssh-'));
  try {
    const write = (file: string, text: string) => writeFileSync(join(folder, file), text, { mode: 0o600 });
    write('key', entry.privateKey);
    write('key-cert.pub', `${entry.sshCertificate}\n`);
    write('known_hosts', `@cert-authority * ${entry.sshAuthority}\n`);
    write('config', configOf(folder, machines, border.machine));
    return await body({ manifest, entry, machine, folder, sshArgs: ['-F', join(folder, 'config')] });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The first that runs. @throws {ClientError} when none does */
function mustRun(machines: readonly MachineState[]): MachineState {
  const found = machines.find(({ state }) => state === 'running');
  if (found !== undefined) return found;
  const [{ machine, state } = { machine: 'a border', state: 'gone' }] = machines;
  throw new ClientError(EXIT.failed, `Cannot reach "${machine}": it is ${state}`);
}

/** Words for the shell of a machine, where they arrive as they are. */
export const shellLine = (words: readonly string[]): string => shellJoin([...words]);

/** @throws {ClientError} before anything is asked for */
function mustLetIn({ domain, spec }: Pick<ZoneManifest, 'domain' | 'spec'>): void {
  if (spec.border.sshFrom.length > 0) return;
  throw new ClientError(
    EXIT.refused,
    `Cannot enter "${domain}": SSH is closed because "border.sshFrom" is empty`,
    {
      expectation:
        'your address range in "border.sshFrom" of the zone file, then "zonewright zone update <file>"',
    },
  );
}

/** https://man.openbsd.org/ssh_config */
const configOf = (folder: string, machines: readonly MachineState[], border: string): string =>
  [
    ...machines.flatMap(({ machine, role, node = '', publicIp, privateIp }) => [
      `Host ${machine}`,
      `  HostName ${role === 'border' ? publicIp : privateIp}`,
      // The name in its certificate.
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
