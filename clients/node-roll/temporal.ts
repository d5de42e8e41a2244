/** The Temporal of a roll: that of the current context's control plane if it is up, or else a temporary one. */
import { Client, Connection } from '@temporalio/client';
import { currentContextName, loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { RollTemporal } from '../../connections/node-roll.ts';
import { mayTemporalBeUp } from '../../connections/temporal-probe.ts';
import { connectTemporal, GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import { NO_DOMAIN } from '../../domain/context.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { createProgressEstimator, obtainAllTools } from '../../toolchain/index.ts';
import { setUpTemporalNamespace } from '../setup/temporal.ts';
import { embeddedTemporalProcess } from '../serve/processes.ts';
import { SupervisedProcess } from '../serve/supervised-process.ts';

export interface OpenTemporal {
  readonly client: Client;
  readonly forWorkers: RollTemporal;
  /** Absent without a control plane. */
  readonly context?: ZonewrightContext;
  /** Rejects if a temporary Temporal ends, and never resolves. */
  readonly failed: Promise<never>;
  close(): Promise<void>;
}

export async function openTemporal(report: (line: string) => void): Promise<OpenTemporal> {
  const name = process.env['ZONEWRIGHT_ONE_SHOT'] === '1' ? undefined : currentContextName();
  const context = name === undefined ? undefined : loadContext(name);
  if (context === undefined || !(await mayTemporalBeUp(context))) return startTemporary(report);
  // Such a user's access does not include a worker's calls.
  if (context.temporal.awsIdentity) {
    report(`context "${name}" lets its users run no Temporal worker, so the roll is not in "op list"`);
    return startTemporary(report);
  }
  const client = await connectTemporal(context);
  return {
    client,
    context,
    forWorkers: { context },
    failed: new Promise(() => {}),
    close: () => client.connection.close(),
  };
}

async function startTemporary(report: (line: string) => void): Promise<OpenTemporal> {
  const onProgress = createProgressEstimator((line) => report(`tools: ${line}`));
  const { temporal: program } = await obtainAllTools(['temporal'], { onProgress });
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  const settings = {
    name: '',
    temporal: { address, namespace: 'default', embedded: true },
    environment: { name: 'none', domain: NO_DOMAIN, index: 0 },
  };
  const { command, ...definition } = embeddedTemporalProcess(settings, program, 'memory');
  const attributes = Object.values(SEARCH_ATTRIBUTES).map((one) => `--search-attribute=${one}=Keyword`);
  const lines: string[] = [];
  const server = new SupervisedProcess({ ...definition, command: [...command, ...attributes] }, (line) =>
    lines.push(line),
  );
  await server.start().catch(async (error: unknown) => {
    await server.stop(0);
    for (const line of lines) report(line);
    throw error;
  });
  const channelArgs = { 'grpc.enable_http_proxy': 0 };
  const client = new Client({
    connection: await Connection.connect({ address, interceptors: GRPC_INTERCEPTORS, channelArgs }),
  });
  await setUpTemporalNamespace(client);
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => undefined);
  const watch = setInterval(() => {
    const { lastExit } = server.status;
    if (lastExit !== undefined)
      failed.reject(
        new ClientError('failed', `The temporary Temporal ${lastExit}; the same command continues the roll`),
      );
  }, 1_000);
  const close = async (): Promise<void> => {
    clearInterval(watch);
    await client.connection.close();
    await server.stop(0);
  };
  return { client, forWorkers: { address, client }, failed: failed.promise, close };
}
