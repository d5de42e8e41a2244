import { S3Client } from '@aws-sdk/client-s3';
import type { Connection } from '@temporalio/client';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { loadPayloadCodec } from '../connections/payloads/keys.ts';
import { awsConnectionOf } from '../connections/roles.ts';
import { temporalConnectionOptions, connectTemporal } from '../connections/temporal.ts';
import { writeLog } from './log.ts';
import { ZoneCaCache } from './zone-proxy/authorities.ts';
import { readServerIdentity } from './zone-proxy/identity.ts';
import { openZoneProxy } from './zone-proxy/server.ts';
import { TemporalConnectionPool } from './zone-proxy/upstream.ts';

/** How often the proxy reloads its certificate and the zones' CAs. A new zone's border takes longer than this to boot. */
const REFRESH_MS = 10_000;

/**
 * Runs the proxy through which the zones' Temporal workers reach Temporal: `zonewright zone-proxy` and
 * `node workers/zone-proxy.ts`. Its address, certificate and key are `zoneProxy` in the context (`ZONEWRIGHT_CONTEXT`). It reads
 * the zones' CA certificates, and none of their keys. It reloads its own certificate when the files change.
 */
export async function run(): Promise<never> {
  const context = loadContext();
  const { zoneProxy, temporal, store } = context;
  if (zoneProxy === undefined) {
    throw new ClientError(
      'usage',
      `cannot start the zone proxy: context "${context.name}" has no "zoneProxy"`,
    );
  }
  const codec = await loadPayloadCodec(context, 'zone-proxy');
  // This connection only checks that Temporal is reachable. The pool opens its own, with the same settings.
  const connection = (await connectTemporal(context, codec)).connection as Connection;
  await connection.close();
  const s3 = new S3Client({
    ...awsConnectionOf(context, 'zone-proxy'),
    forcePathStyle: context.aws.endpoint !== undefined,
  });
  const authorities = new ZoneCaCache(s3, store.bucket);
  let identity = readServerIdentity(zoneProxy);
  const proxy = await openZoneProxy({
    listen: zoneProxy.listen,
    identity,
    temporal: new TemporalConnectionPool(connection.options),
    namespace: temporal.namespace,
    apiKey: temporalConnectionOptions(context).apiKey,
    codec,
  });

  // After a failure the proxy keeps its current CAs and certificate.
  const tasks = [
    warningOnce('cannot reload the certificate of the zone proxy', async () => {
      const read = readServerIdentity(zoneProxy);
      if (read.certificate.equals(identity.certificate)) return;
      proxy.present(read);
      identity = read;
      const { validTo } = new X509Certificate(read.certificate);
      writeLog({ level: 'INFO', message: `zone proxy reloaded its certificate: valid until ${validTo}` });
    }),
    warningOnce("cannot read the zones' CA certificates", async () =>
      proxy.admit(await authorities.refresh()),
    ),
  ];

  for (const task of tasks) await task();
  writeLog({ level: 'INFO', message: `zone proxy ready: port ${proxy.port}` });
  // Separate loops: a request to the zone store that hangs must not hold up a renewed certificate.
  return Promise.race(tasks.map(repeat));
}

async function repeat(task: () => Promise<void>): Promise<never> {
  for (;;) {
    await sleep(REFRESH_MS);
    await task();
  }
}

/** Wraps a task so that its failures are logged as warnings instead of thrown. A repeated error is logged only once. */
function warningOnce(message: string, task: () => Promise<void>): () => Promise<void> {
  let lastError = '';
  return async () => {
    try {
      await task();
      lastError = '';
    } catch (cause) {
      const error = (cause as Error).message;
      if (error !== lastError) writeLog({ level: 'WARN', message, error });
      lastError = error;
    }
  };
}
