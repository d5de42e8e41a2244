/** The files in which a running sandbox records its state, inside its state folder (`home`). */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ContextFile, sandboxHomeFromEnv } from '../domain/context.ts';
import { writeAtomically } from '../connections/atomic-write.ts';
import type { SimulatedAwsProfileName } from './aws/proxy/profiles.ts';
import { SandboxError } from './errors.ts';
import type { SandboxAddresses } from './network/model.ts';

export const sandboxHome = (): string => sandboxHomeFromEnv(process.env, process.getuid?.());

/** Contents of `<home>/sandbox.json`, written before the first process starts and removed by `down`. */
export interface SandboxState {
  readonly id: string;
  readonly startedAt: string;
  readonly addresses: SandboxAddresses;
  readonly region: string;
  readonly accountId: string;
  /** Base URL of the AWS API proxy, as seen from the host. */
  readonly awsEndpoint: string;
  readonly temporalAddress: string;
  /** Listen address of the zone proxy, through which machines reach Temporal. */
  readonly zoneProxy: string;
  readonly temporalUi: string;
  /** `host:port` of the Temporal workers' metrics endpoint. */
  readonly workerMetrics: string;
  readonly namespace: string;
  /** Administrator credentials. They are valid only in this sandbox's simulated account. */
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Name of the S3 bucket that holds the zones' state in this sandbox. */
  readonly bucket: string;
  readonly environmentDomain: string;
  /** Name of the source AMI for image recipes. */
  readonly sourceImageName: string;
  /** Present in a light sandbox, which has no machines. Its zone's router listens on this port of 127.0.0.1. */
  readonly light?: { readonly routerPort: number };
  /** Present until every process has been started once. */
  readonly starting?: true;
  /** The long-running processes. The start time in clock ticks guards against pid reuse. */
  readonly processes: readonly SandboxProcess[];
}

export interface SandboxProcess {
  readonly name: string;
  readonly pid: number;
  readonly startTicks: string;
  readonly log: string;
  /** The `host:port` addresses that the process listens on. */
  readonly listens: readonly string[];
  /** True if the process can be restarted on its own, because its state survives a crash. */
  readonly outlived: boolean;
}

/** Contents of `<home>/front.json`: settings of the AWS API proxy. */
export interface SandboxProxySettings {
  /** The simulated AWS profile. */
  readonly aws: SimulatedAwsProfileName;
  /** Speed-up factor for the profile's delays. */
  readonly speed: number;
  readonly motoUrl: string;
  readonly s3Url: string;
  readonly s3RootAccessKey: string;
  readonly s3RootSecretKey: string;
  readonly listen: readonly { readonly host: string; readonly port: number }[];
}

export const sandboxStatePath = (home: string): string => join(home, 'sandbox.json');
export const sandboxProxySettingsPath = (home: string): string => join(home, 'front.json');
/** The administrator's kubeconfig for the zone of a light sandbox. */
export const lightKubeconfig = (home: string): string => join(home, 'kubeconfig');
export const logFolder = (home: string): string => join(home, 'log');
/** Returns the folder of the image layers. It survives `sandbox down`; only `sandbox reset` removes it. */
export const imagesFolder = (home: string): string => join(home, 'images');

export function readSandboxState(home: string = sandboxHome()): SandboxState | undefined {
  try {
    return JSON.parse(readFileSync(sandboxStatePath(home), 'utf8')) as SandboxState;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return undefined;
    if (code !== 'EACCES') throw error;
    throw new SandboxError(
      'not-root',
      `Cannot read the sandbox in "${home}": it belongs to another user; set ZONEWRIGHT_SANDBOX_HOME to a folder of your own`,
    );
  }
}

export const readSandboxProxySettings = (home: string): SandboxProxySettings =>
  JSON.parse(readFileSync(sandboxProxySettingsPath(home), 'utf8')) as SandboxProxySettings;

/** Atomically writes a file that contains credentials, readable only by its owner. */
export function writePrivateJson(
  path: string,
  contents: SandboxState | SandboxProxySettings | ContextFile,
): void {
  writeAtomically(path, `${JSON.stringify(contents, null, 2)}\n`, { mode: 0o600 });
}
