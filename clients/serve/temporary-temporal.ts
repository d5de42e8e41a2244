/** A Temporal that keeps its state in memory, with the workers in this process. Both end with the command. */
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../bin/installation.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { OneShotOptions, OneShotWorkers, StartOneShotWorkers } from '../../connections/one-shot.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { InMemoryTemporal } from './in-memory-temporal.ts';

interface StartOptions extends OneShotOptions {
  /** The path of the `temporal` CLI. */
  readonly program: string;
  readonly namespace: string;
  /** Called if Temporal or a worker fails after the start. */
  readonly onFailure: (error: unknown) => void;
}

export class TemporaryTemporal {
  readonly #server = new InMemoryTemporal();
  #session: TemporalSession | undefined;
  #workers: OneShotWorkers | undefined;

  async start(
    base: ZonewrightContext,
    { program, namespace, report, onFailure, ...options }: StartOptions,
  ): Promise<TemporalSession> {
    const address = `127.0.0.1:${await findFreeLocalPort()}`;
    const context = { ...base, temporal: { address, namespace, embedded: true } };
    // These modules take seconds to load, so load them while Temporal starts. `clients/` must not import `workers/`.
    const [, { startOneShotWorkers }, { connectTemporal }, { setUpTemporalNamespace }] = await Promise.all([
      this.#server.start(context, { program, report, onFailure, remedy: 'run the command again' }),
      import(pathToFileURL(modulePath('workers/one-shot.ts')).href) as Promise<{
        startOneShotWorkers: StartOneShotWorkers;
      }>,
      import('../../connections/temporal.ts'),
      import('../setup/temporal.ts'),
    ]);
    this.#session = { context, client: await connectTemporal(context) };
    await setUpTemporalNamespace(this.#session.client);
    this.#workers = await startOneShotWorkers(this.#session, { ...options, report });
    this.#workers.failed.catch(onFailure);
    return this.#session;
  }

  async stop(): Promise<void> {
    // Workers that have lost their Temporal would wait for it.
    await Promise.race([this.#workers?.stop(), sleep(20_000, undefined, { ref: false })]);
    await this.#session?.client.connection.close();
    await this.#server.stop();
  }
}
