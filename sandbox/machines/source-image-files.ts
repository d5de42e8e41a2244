/** Files of the sandbox's source AMI. */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { SOURCE_IMAGE_DIFFERENCES } from './differences.ts';

/** The addresses at which machines reach the sandbox's services. */
export interface SandboxEndpointsForMachines {
  /** Base URL of the AWS API proxy as seen from a machine, such as `http://198.18.255.1`. */
  readonly awsEndpoint: string;
  /** Temporal's frontend as machines see it, e.g. `198.18.255.2:7233`. */
  readonly temporal?: string;
}

export interface ImageFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

const FOLDER = join(import.meta.dirname, 'container');

/** Files that are added to the base system or replace files in it. */
export function sourceImageFiles({
  awsEndpoint,
  temporal,
}: SandboxEndpointsForMachines): readonly ImageFile[] {
  const environment = [
    `AWS_ENDPOINT_URL=${awsEndpoint}`,
    ...(temporal === undefined ? [] : [`TEMPORAL_ADDRESS=${temporal}`]),
  ];
  const manager = ['[Manager]', `DefaultEnvironment=${environment.map((each) => `"${each}"`).join(' ')}`];
  return [
    { path: 'etc/environment', text: lines(environment), mode: 0o644 },
    { path: 'etc/systemd/system.conf.d/90-sandbox.conf', text: lines(manager), mode: 0o644 },
    // Empty rather than absent: systemd then generates an id at boot without running its first-boot setup.
    { path: 'etc/machine-id', text: '', mode: 0o644 },
    ...SOURCE_IMAGE_DIFFERENCES.flatMap(({ files = [] }) => files.map(fileOf)),
  ];
}

const lines = (each: readonly string[]): string => each.map((line) => `${line}\n`).join('');

function fileOf(path: string): ImageFile {
  const file = join(FOLDER, path);
  const isProgram = (statSync(file).mode & 0o100) !== 0;
  return { path, text: readFileSync(file, 'utf8'), mode: isProgram ? 0o755 : 0o644 };
}

/** Symbolic links: path in the image and what it points to. */
export const SOURCE_IMAGE_LINKS: Readonly<Record<string, string>> = Object.assign(
  {},
  ...SOURCE_IMAGE_DIFFERENCES.flatMap(({ links = {}, masked = [] }) => [
    links,
    ...masked.map((unit) => ({ [`etc/systemd/system/${unit}`]: '/dev/null' })),
  ]),
);
