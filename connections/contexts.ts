/**
 * A context holds connection settings, as in kubectl: the Temporal address, the AWS account and region, the zone store
 * and the environment. Each context is a file `<home>/contexts/<name>.yaml` or `.yml`. The `sandbox` context is in the
 * sandbox's home directory and exists only while the sandbox is up.
 *
 * Precedence: `ZONEWRIGHT_CONTEXT`, then `zonewright context use`, then a running sandbox.
 */
import type { AwsCredentialIdentityProvider } from '@smithy/types';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import {
  type ContextFile,
  contextSchema,
  sandboxContextFile,
  sandboxHomeFromEnv,
  isBackupOnlyContext,
} from '../domain/context.ts';
import { currentDetailsPath, workflowPath } from '../domain/operations/ui-paths.ts';
import { withHttpUiUrl } from '../domain/store/migrations/context.ts';
import { parse } from '../domain/input/parse.ts';
import { sourceTextOf } from '../domain/input/written-forms.ts';
import { parseYaml } from '../domain/input/yaml.ts';
import { withoutCredentials } from '../domain/text/url-credentials.ts';
import { printWarning } from './warnings.ts';
import { ClientError } from './errors.ts';
import { readFileUpToLimit } from './read-limited.ts';
import { writeAtomically } from './atomic-write.ts';

export interface ZonewrightContext extends ContextFile {
  readonly name: string;
  /** Used instead of the credentials that the file selects. A Temporal worker passes its role's credentials. */
  readonly awsCredentials?: AwsCredentialIdentityProvider;
}

/** The Temporal address and namespace that borders connect to, with the zone proxy's CA certificate if there is one. */
export function borderTemporalEndpoint({ temporal, zoneProxy }: ContextFile) {
  const { address, namespace, fromMachines = address } = temporal;
  if (zoneProxy === undefined) return { address: fromMachines, namespace };
  const authority =
    zoneProxy.caFile === undefined ? {} : { authority: readFileSync(zoneProxy.caFile, 'utf8') };
  return { address: zoneProxy.address, namespace, ...authority };
}

/** The zone proxy's listen address, unless the context reaches a control plane on another machine. */
export const localProxyListener = ({ temporal, zoneProxy }: ContextFile): string | undefined =>
  temporal.awsIdentity === true ? undefined : zoneProxy?.listen;

export const SANDBOX_CONTEXT_NAME = 'sandbox';

/** The user's configuration directory. `ZONEWRIGHT_HOME` overrides it. */
export const configHome = (): string =>
  process.env['ZONEWRIGHT_HOME'] ??
  join(process.env['XDG_CONFIG_HOME'] ?? join(homedir(), '.config'), 'zonewright');

const contextsFolder = (): string => join(configHome(), 'contexts');
const EXTENSION = /\.ya?ml$/;

/** Returns the path of a context's file, whether or not it exists. If both exist, `.yaml` is preferred to `.yml`. */
export function contextPath(name: string): string {
  const yaml = join(contextsFolder(), `${name}.yaml`);
  const yml = join(contextsFolder(), `${name}.yml`);
  return !existsSync(yaml) && existsSync(yml) ? yml : yaml;
}

const currentFile = (): string => join(configHome(), 'current-context');
const sandboxFile = (): string => sandboxContextFile(sandboxHomeFromEnv(process.env, process.getuid?.()));
const sandboxIsUp = (): boolean => existsSync(sandboxFile());

/** Lists all context names, including `sandbox` while a sandbox is up. */
export function contextNames(): string[] {
  const folder = contextsFolder();
  const files = existsSync(folder) ? readdirSync(folder).filter((name) => EXTENSION.test(name)) : [];
  const names = [...new Set(files.map((name) => name.replace(EXTENSION, '')))].filter(
    (name) => name !== SANDBOX_CONTEXT_NAME,
  );
  return (sandboxIsUp() ? [...names, SANDBOX_CONTEXT_NAME] : names).toSorted();
}

/** Name of the context that commands use; undefined if none is selected and no sandbox is up. */
export function currentContextName(): string | undefined {
  const chosen = process.env['ZONEWRIGHT_CONTEXT'] || readCurrent();
  return chosen ?? (sandboxIsUp() ? SANDBOX_CONTEXT_NAME : undefined);
}

function readCurrent(): string | undefined {
  if (!existsSync(currentFile())) return undefined;
  return readFileSync(currentFile(), 'utf8').trim() || undefined;
}

/** Validates a context and saves it as the current one. */
export function useContext(name: string): void {
  loadContext(name);
  mkdirSync(configHome(), { recursive: true });
  writeAtomically(currentFile(), `${name}\n`);
}

/**
 * Loads a context (default: the current one).
 *
 * @throws {ClientError} if no context is selected or the name is unknown
 * @throws {InvalidInput} if the context file is invalid
 */
export function loadContext(name: string | undefined = currentContextName()): ZonewrightContext {
  if (name === undefined) {
    throw new ClientError(
      'usage',
      'Cannot tell which context to use: none is selected and no sandbox is up',
      {
        expectation: '"zonewright sandbox up", or "zonewright init" and "zonewright context use <name>"',
      },
    );
  }
  return name === SANDBOX_CONTEXT_NAME ? sandboxContext() : fileContext(name);
}

function sandboxContext(): ZonewrightContext {
  if (!sandboxIsUp()) {
    throw new ClientError('usage', 'Cannot use context "sandbox": no sandbox is up', {
      expectation: 'a running sandbox; run "zonewright sandbox up" first',
    });
  }
  return readContext(SANDBOX_CONTEXT_NAME, sandboxFile());
}

function fileContext(name: string): ZonewrightContext {
  const path = contextPath(name);
  if (!/^[\w.-]+$/.test(name) || !existsSync(path)) {
    const known = contextNames();
    throw new ClientError('usage', `Cannot use context "${name}": no such context`, {
      expectation:
        known.length > 0 ? `one of ${known.join(', ')}` : `a file "${name}.yaml" in "${contextsFolder()}"`,
    });
  }
  return readContext(name, path);
}

function readContext(name: string, path: string): ZonewrightContext {
  const where = `context "${name}" (${path})`;
  return contextFromDocument(name, parseYaml(readFileUpToLimit(path), where, contextSchema), where);
}

/** Validates a context file that `parseYaml` has read with `contextSchema`. @throws {InvalidInput} */
export function contextFromDocument(name: string, document: unknown, where: string): ZonewrightContext {
  const context = parse(contextSchema, document, where);
  if (context.approvals === undefined && sourceTextOf(document, 'approvals') === '')
    printWarning(
      `warning: "approvals" in context "${name}" is empty, so every user may start and approve every operation; write "approvals: false" if that is intended`,
    );
  return { name, ...context, temporal: withHttpUiUrl(context.temporal) };
}

/**
 * The URL of an operation's run in the Temporal UI; undefined if no UI is configured. It opens the tab with Current
 * Details, or, once the operation has ended, the default tab, which has the result and needs no Temporal worker.
 *
 * @param fallbackUi used if the context has no `temporal.ui`
 */
export const temporalUiLink = (
  { temporal }: ZonewrightContext,
  {
    id,
    runId,
    endedAt,
  }: { readonly id: string; readonly runId: string; readonly endedAt?: string | undefined },
): string | undefined => {
  const { ui, namespace } = temporal;
  return (
    ui &&
    withoutCredentials(ui).replace(/\/$/, '') +
      (endedAt === undefined ? currentDetailsPath : workflowPath)(namespace, id, runId)
  );
};

/** @throws {ClientError} if the context has no domain, and so can have no zones */
export function assertContextHasDomain(context: Pick<ZonewrightContext, 'name' | 'environment'>): void {
  if (!isBackupOnlyContext(context)) return;
  throw new ClientError(
    'usage',
    `Cannot use context "${context.name}" for zones: it only backs up attached clusters`,
    {
      expectation: 'a context with "environment.domain"; "zonewright init" writes one',
    },
  );
}
