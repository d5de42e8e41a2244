/** The Temporal of a roll: that of the current context's control plane if it is up, or else a temporary one. */
import { Client, Connection } from '@temporalio/client';
import { currentContextName, loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { RollTemporal } from '../../connections/node-roll.ts';
import { mayTemporalBeUp } from '../../connections/temporal-probe.ts';
import { connectTemporal, GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import { NO_DOMAIN } from '../../domain/context.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { createProgressEstimator, obtainAllTools } from '../../toolchain/index.ts';
import { setUpTemporalNamespace } from '../setup/temporal.ts';
import { InMemoryTemporal } from '../serve/in-memory-temporal.ts';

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
  const flags = Object.values(SEARCH_ATTRIBUTES).map((one) => `--search-attribute=${one}=Keyword`);
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => undefined);
  const server = new InMemoryTemporal();
  await server.start(settings, {
    program,
    flags,
    report,
    onFailure: failed.reject,
    remedy: 'the same command continues the roll',
  });
  const channelArgs = { 'grpc.enable_http_proxy': 0 };
  const client = new Client({
    connection: await Connection.connect({ address, interceptors: GRPC_INTERCEPTORS, channelArgs }),
  });
  await setUpTemporalNamespace(client);
  const close = async (): Promise<void> => {
    await client.connection.close();
    await server.stop();
  };
  return { client, forWorkers: { address, client }, failed: failed.promise, close };
}
