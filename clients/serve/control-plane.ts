/** Starts the processes of `zonewright serve` in order, and stops them in reverse order. */
import { mkdirSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Client } from '@temporalio/client';
import { msToTs } from '@temporalio/common/time';
import { releaseToReplace } from '../../connections/deployments.ts';
import { ClientError } from '../../connections/errors.ts';
import { loadPayloadCodec } from '../../connections/payloads/keys.ts';
import { assertServerContext, connectTemporal } from '../../connections/temporal.ts';
import { createProgressEstimator, obtainToolByName } from '../../toolchain/index.ts';
import { withLock } from '../../toolchain/lock.ts';
import { setUpTemporalNamespace } from '../setup/temporal.ts';
import { waitForShutdownSignal } from '../shutdown-signal.ts';
import { assertAddressesFree, listenOn } from './addresses.ts';
import { dataFolder } from './data-folder.ts';
import {
  checkHealth,
  createCredentialsCheck,
  createHealthServer,
  type HealthReport,
  createBackupsCheck,
  type BackupHealth,
} from './health.ts';
import {
  auxiliaryProcesses,
  embeddedTemporalProcess,
  essentialProcesses,
  listenAddresses,
  type ServeSettings,
} from './processes.ts';
import { SupervisedProcess } from './supervised-process.ts';
import { programForDatabase } from './temporal-program.ts';
import { keepAttachedSchedules } from '../schedules/attached-schedules.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import { reasonOf } from '../../domain/failures/failure.ts';

/** How long the embedded Temporal's built-in namespace keeps closed workflows, and how long it should. */
const RETENTION_SECONDS = { builtIn: 86_400, wanted: 30 * 86_400 } as const;

export interface ServeListeners {
  readonly log: (line: string) => void;
  /** Called once, when operations can run. */
  readonly onReady: (healthUrl: string) => void;
}

/**
 * Runs the control plane until SIGTERM or SIGINT.
 *
 * @throws {ClientError} if it already runs for this context, an address is in use, or an essential process cannot start
 */
export async function runControlPlane(settings: ServeSettings, listeners: ServeListeners): Promise<void> {
  assertServerContext(settings.context);
  const folder = dataFolder(settings.context.name);
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw new ClientError('usage', `Cannot create the data folder "${folder}"`, { cause });
  }
  await withLock(join(folder, 'serve.lock'), () => serveUntilSignalled(settings, listeners), {
    onWait: (pid) => {
      throw new ClientError(
        'refused',
        `Cannot serve context "${settings.context.name}": process ${pid} already serves it from "${folder}"`,
        { expectation: 'one "zonewright serve" for each context; stop the other one first' },
      );
    },
  });
}

async function serveUntilSignalled(settings: ServeSettings, { log, onReady }: ServeListeners): Promise<void> {
  await assertAddressesFree(listenAddresses(settings));
  const controlPlane = new ControlPlane(settings, log);
  const server = createHealthServer(() => controlPlane.health());
  await listenOn(server, { setting: '--health', address: settings.health });
  const { address, family, port } = server.address() as AddressInfo;
  const healthUrl = `http://${family === 'IPv6' ? `[${address}]` : address}:${port}/healthz`;
  const signalled = waitForShutdownSignal();
  try {
    const started = controlPlane.start().then(() => onReady(healthUrl));
    await Promise.race([signalled, started.then(() => controlPlane.runLoops())]);
  } finally {
    server.close();
    server.closeAllConnections();
    await controlPlane.stop();
  }
}

class ControlPlane {
  readonly #settings: ServeSettings;
  readonly #log: (line: string) => void;
  readonly #stopping = new AbortController();
  readonly #essential: readonly SupervisedProcess[];
  readonly #auxiliary: readonly SupervisedProcess[];
  readonly #checkCredentials: () => Promise<HealthReport['credentials']>;
  readonly #checkBackups: () => Promise<BackupHealth>;
  /** The work in this process. It ends when the control plane stops, and rejects if it cannot go on. */
  #loops: Promise<unknown> | undefined;
  #monitoring: Promise<void> | undefined;
  /** Why this release may not take over yet. */
  #upgrade: string | undefined;
  #temporal: SupervisedProcess | undefined;
  #client: Client | undefined;

  constructor(settings: ServeSettings, log: (line: string) => void) {
    this.#settings = settings;
    this.#log = log;
    this.#checkCredentials = createCredentialsCheck(settings.context);
    this.#checkBackups = createBackupsCheck(settings.context);
    this.#essential = essentialProcesses(settings).map((one) => new SupervisedProcess(one, log));
    this.#auxiliary = auxiliaryProcesses(settings).map((one) => new SupervisedProcess(one, log));
  }

  async health(): Promise<HealthReport> {
    const [credentials, backups] = await Promise.all([this.#checkCredentials(), this.#checkBackups()]);
    const report = await checkHealth(this.#client, () => this.#statuses(), credentials, backups);
    return { ...report, ...(this.#upgrade !== undefined && { upgrade: this.#upgrade }) };
  }

  #statuses(): HealthReport['processes'] {
    return [this.#temporal ?? [], this.#essential, this.#auxiliary].flat().map(({ status }) => status);
  }

  async start(): Promise<void> {
    if (this.#settings.context.temporal.embedded) await this.#startTemporal();
    const client = await this.#setUpNamespace();
    // If this call fails, the wait repeats it.
    if (await releaseToReplace(client, true).catch(() => true)) await this.#waitForUpgradeRule();
    this.#stopping.signal.throwIfAborted();
    await Promise.all(this.#essential.map((one) => one.start()));
    this.#stopping.signal.throwIfAborted();
    this.#startAuxiliary();
  }

  /** Temporal keeps running, so that a user can end the open operations. So do the alarms, because no backup runs. */
  async #waitForUpgradeRule(): Promise<void> {
    const { context } = this.#settings;
    const { waitForUpgradeRule } = await import('../../planning/runs/upgrade-rule.ts');
    const client = await connectTemporal(context, await loadPayloadCodec(context, 'aws'));
    const report = (reason: string): void => {
      this.#upgrade = reason;
      this.#log(`${reason}\nNo operation, backup or repair runs until then.`);
      this.#startAuxiliary();
      this.#runMonitoring().catch((error: unknown) =>
        this.#log(`cannot send notifications: ${reasonOf(error)}`),
      );
    };
    const { signal } = this.#stopping;
    await waitForUpgradeRule({
      context,
      client,
      takesOver: true,
      checksMachines: true,
      report,
      signal,
    }).finally(() => client.connection.close());
    this.#upgrade = undefined;
  }

  #startAuxiliary(): void {
    // A failure is logged and shown by the health endpoint, and the process is restarted.
    for (const one of this.#auxiliary) one.start().catch(() => {});
  }

  /** Without zones, the metrics and notifications run in this process. Only the first call starts them. */
  async #runMonitoring(): Promise<void> {
    if (!isBackupOnlyContext(this.#settings.context)) return;
    await (this.#monitoring ??= import('./monitoring.ts').then(({ runMonitoring }) =>
      runMonitoring(this.#settings, this.#log, this.#stopping.signal),
    ));
  }

  runLoops(): Promise<unknown> {
    this.#loops = Promise.all([
      keepAttachedSchedules(this.#settings.context, this.#log, this.#stopping.signal),
      this.#runMonitoring(),
    ]);
    return this.#loops;
  }

  async stop(): Promise<void> {
    this.#log('stopping');
    this.#stopping.abort();
    await Promise.all([...this.#auxiliary, ...this.#essential].map((one) => one.stop()));
    await Promise.allSettled([this.#loops, this.#monitoring]);
    await this.#client?.connection.close();
    await this.#temporal?.stop();
  }

  async #startTemporal(): Promise<void> {
    const { signal } = this.#stopping;
    const obtain = ({ pinned }: { readonly pinned: boolean }): Promise<string> =>
      obtainToolByName('temporal', {
        pinned,
        onProgress: createProgressEstimator(this.#log),
        signal,
      });
    const program = await programForDatabase(dataFolder(this.#settings.context.name), obtain, this.#log);
    signal.throwIfAborted();
    this.#temporal = new SupervisedProcess(
      embeddedTemporalProcess(this.#settings.context, program),
      this.#log,
    );
    await this.#temporal.start();
  }

  async #setUpNamespace(): Promise<Client> {
    // This client reads no payload, so it does not need the payload keys.
    const { payloadEncryption: _, ...context } = this.#settings.context;
    const client = await connectTemporal(context);
    this.#client = client;
    if (this.#stopping.signal.aborted) await client.connection.close();
    this.#stopping.signal.throwIfAborted();
    await setUpTemporalNamespace(client);
    if (context.temporal.embedded) await extendBuiltInRetention(client);
    return client;
  }
}

async function extendBuiltInRetention({ workflowService, options: { namespace } }: Client): Promise<void> {
  const { config } = await workflowService.describeNamespace({ namespace });
  if (Number(config?.workflowExecutionRetentionTtl?.seconds) !== RETENTION_SECONDS.builtIn) return;
  const workflowExecutionRetentionTtl = msToTs(RETENTION_SECONDS.wanted * 1_000);
  await workflowService.updateNamespace({ namespace, config: { workflowExecutionRetentionTtl } });
}
