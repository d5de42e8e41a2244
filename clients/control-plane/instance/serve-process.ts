/** Sets `zonewright serve` up from the stored settings, and checks its health. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve, relative } from 'node:path';
import { parseEnv } from 'node:util';
import { stringify } from 'yaml';
import { modulePath } from '../../../bin/installation.ts';
import { contextPath, type ZonewrightContext } from '../../../connections/contexts.ts';
import {
  type MachineReport,
  type ServerSettings,
  externalTemporalOf,
  sharedContextOf,
  temporalIdOf,
} from '../../../domain/control-plane/installation.ts';
import type { ContextFile } from '../../../domain/context.ts';
import { mapTemporalFiles } from '../../../domain/control-plane/temporal-files.ts';
import type { HealthReport } from '../../serve/health.ts';
import type { ProcessDefinition, SupervisedProcess } from '../../serve/supervised-process.ts';
import { TEMPORAL_UI, zoneProxyAt } from '../state/addresses.ts';
import { slackWarnings, slackEnvironment, withSlackBot } from './slack.ts';
import { withEmailReceiver } from './email.ts';

/** Each Temporal has a context of its own, and so a data folder. A move therefore leaves the former database as it is. */
export const contextNameOf = (temporalId: string): string => `control-plane${temporalId && `-${temporalId}`}`;

const HEALTH_ADDRESS = '127.0.0.1:9466';
/** The unit's working directory, against which the relative paths in the settings resolve. */
const FILES_FOLDER = '/run/zonewright-server';

const { AWS_ENDPOINT_URL: endpoint } = process.env;
/** Empty on EC2. The sandbox's machines have another address for AWS than the user's computer has. */
export const AWS_ENDPOINT: { readonly endpoint?: string } = endpoint === undefined ? {} : { endpoint };

function write(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

/** Returns `temporal` for the machine's context, and writes the files that it names. */
function prepareTemporal(settings: ServerSettings, folder: string): ContextFile['temporal'] {
  const external = externalTemporalOf(settings);
  if (external === undefined)
    return { address: 'localhost:7233', namespace: settings.namespace, embedded: true, ui: TEMPORAL_UI };
  const files = settings.temporal?.external?.files ?? {};
  return mapTemporalFiles(external, (name) =>
    write(join(folder, '.temporal', temporalIdOf(settings), name), files[name] ?? ''),
  );
}

/** A context for calls to Temporal that read no payload. */
export function temporalContextOf(
  settings: ServerSettings,
  folder: string = FILES_FOLDER,
): ZonewrightContext {
  const { aws, store, environment } = sharedContextOf(settings);
  const name = contextNameOf(temporalIdOf(settings));
  return { name, aws, store, environment, temporal: prepareTemporal(settings, folder) };
}

/** Writes the files that `serve` reads, and returns its process. */
export function prepareServe(settings: ServerSettings, address: string): ProcessDefinition {
  const { ca, contextFiles, files, slack } = settings;
  const context = slack ? withSlackBot(sharedContextOf(settings)) : sharedContextOf(settings);
  const contextName = contextNameOf(temporalIdOf(settings));
  const { formerNamespaces = [] } = settings.temporal ?? {};
  const zoneProxy = { ...zoneProxyAt(address, contextName), formerNamespaces };
  for (const name of readdirSync(FILES_FOLDER)) rmSync(join(FILES_FOLDER, name), { recursive: true });
  const temporal = prepareTemporal(settings, FILES_FOLDER);
  const aws = { ...context.aws, ...AWS_ENDPOINT };
  write(contextPath(contextName), stringify({ ...context, aws, temporal, zoneProxy }));
  write(zoneProxy.caKeyFile, ca.keyPem);
  write(zoneProxy.caFile, ca.certificatePem);
  for (const [name, text] of Object.entries({ ...files, ...contextFiles }))
    write(join(FILES_FOLDER, name), text);
  const env = parseEnv(files['serve.env'] ?? '');
  if (context.alerts) {
    const file = resolve(FILES_FOLDER, env['ZONEWRIGHT_NOTIFY'] || 'notify.yaml');
    write(file, withEmailReceiver(context, files[relative(FILES_FOLDER, file)]));
  }
  return {
    name: 'serve',
    command: [process.execPath, modulePath('clients/cli/main.ts'), 'serve', `--health=${HEALTH_ADDRESS}`],
    env: {
      ...env,
      ...process.env,
      ...slackEnvironment(settings, (name, text) => write(join(FILES_FOLDER, name), text)),
      ZONEWRIGHT_CONTEXT: contextName,
    },
    ready: /^Serving context /,
  };
}

export type MachineHealth = Pick<MachineReport, 'problems' | 'warnings' | 'overdueBackups' | 'restarts'>;

async function fetchHealth(): Promise<HealthReport> {
  const response = await fetch(`http://${HEALTH_ADDRESS}/healthz`, { signal: AbortSignal.timeout(15_000) });
  return (await response.json()) as HealthReport;
}

/** Backups are not among the problems: they are overdue after every outage, and no other release would cure their problems. */
export async function healthOf({ status }: SupervisedProcess): Promise<MachineHealth> {
  if (status.state !== 'ready') {
    const report = status.state === 'starting' ? await fetchHealth().catch(() => undefined) : undefined;
    return {
      problems: [report?.upgrade ?? `serve ${status.lastExit ?? 'is starting'}`],
      restarts: status.restarts,
    };
  }
  const { temporal, credentials, processes: all, overdueBackups } = await fetchHealth();
  // A revoked token must not fail an update or a recovery. They wait only for the bot's first attempt.
  const slack = all.find(
    ({ name, state, lastExit }) => name === 'slack' && (state === 'ready' || lastExit !== undefined),
  );
  const processes = all.filter((one) => one !== slack);
  return {
    overdueBackups: overdueBackups.map(({ text }) => text),
    warnings: slack ? await slackWarnings(slack) : [],
    problems: [
      ...(temporal === 'reachable' ? [] : ['Temporal does not answer']),
      ...(credentials === 'rejected' ? ['AWS rejects the credentials'] : []),
      ...processes.flatMap(({ name, state, lastExit }) =>
        state === 'ready' ? [] : `${name} ${lastExit ?? 'is starting'}`,
      ),
    ],
    restarts: processes.reduce((sum, { restarts }) => sum + restarts, status.restarts),
  };
}
