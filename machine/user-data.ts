import { stringify } from 'yaml';
import { InvalidInput } from '../domain/errors.ts';

/** EC2's size limit for user data: https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/user-data.html */
export const USER_DATA_LIMIT_BYTES = 16_384;

export interface CloudConfig {
  readonly files: readonly {
    readonly path: string;
    readonly content: string;
    readonly permissions: string;
  }[];
  readonly commands: readonly (readonly string[])[];
}

/**
 * Returns a command that powers the machine off at a time, or at once if that time has passed. cloud-init runs it at every
 * boot. Its unit is transient, so it does not end up in an image. A systemd timer would not fire for a time in the past.
 */
function powerOffAt(time: string): string[] {
  const seconds = Math.floor(Date.parse(time) / 1000);
  const script = `until [ "$(date +%s)" -ge ${seconds} ]; do sleep 5; done; systemctl poweroff`;
  return ['systemd-run', '--no-block', '--unit=zonewright-deadline', 'sh', '-c', script];
}

/**
 * Renders `#cloud-config`. The output is deterministic, because a RunInstances retry must send identical parameters.
 *
 * @param expiresAt when the machine powers itself off (default: never)
 * @throws {InvalidInput} if it exceeds EC2's size limit
 */
export function renderCloudConfig(
  what: string,
  { files, commands }: CloudConfig,
  expiresAt?: string,
): string {
  const document = {
    // The machine sets its own hostname. cloud-init would reset it to the IP-based name at every boot.
    preserve_hostname: true,
    ...(expiresAt === undefined ? {} : { bootcmd: [powerOffAt(expiresAt)] }),
    write_files: files,
    ...(commands.length > 0 ? { runcmd: commands } : {}),
  };
  const text = `#cloud-config\n${stringify(document, { lineWidth: 0, indent: 1 })}`;
  const bytes = new TextEncoder().encode(text).length;
  if (bytes > USER_DATA_LIMIT_BYTES) {
    throw new InvalidInput(what, [
      { path: 'user data', value: `${bytes} bytes`, expected: `at most ${USER_DATA_LIMIT_BYTES} bytes` },
    ]);
  }
  return text;
}

/** Strips comments and docstrings from Python code, joins continued lines and indents it by one space, to fit the user data limit. */
export function compactPython(...parts: readonly string[]): string {
  return parts
    .join('\n')
    .split('\n')
    .filter((line) => !/^\s*(#.*|""".*""")?$/.test(line))
    .map((line) => line.replace(/^(?: {4})+/, (indent) => ' '.repeat(indent.length / 4)))
    .map((line) => `${line}\n`)
    .join('')
    .replaceAll(/,\n +/g, ', ');
}

/**
 * Returns a cloud-config that runs a Python program once, in a systemd unit after cloud-init has finished, so that the
 * program can clean up cloud-init's state and power off. Its files are under `/run`, so none ends up in an image.
 */
export function onceAfterCloudInit(name: string, program: string, parameters: unknown): CloudConfig {
  const unit = [
    '[Unit]',
    `Description=zonewright ${name}`,
    'After=cloud-final.service network-online.target',
    '[Service]',
    'Type=oneshot',
    'TimeoutStartSec=infinity',
    'EnvironmentFile=-/etc/environment',
    `ExecStart=/usr/bin/python3 /run/zonewright/${name}.py /run/zonewright/${name}.json`,
    'StandardOutput=journal+console',
    'StandardError=journal+console',
    '',
  ].join('\n');
  return {
    files: [
      { path: `/run/zonewright/${name}.py`, content: program, permissions: '0700' },
      { path: `/run/zonewright/${name}.json`, content: JSON.stringify(parameters), permissions: '0600' },
      { path: `/run/systemd/system/zonewright-${name}.service`, content: unit, permissions: '0644' },
    ],
    commands: [
      ['systemctl', 'daemon-reload'],
      ['systemctl', 'start', '--no-block', `zonewright-${name}.service`],
    ],
  };
}
