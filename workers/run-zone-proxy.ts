import { S3Client } from '@aws-sdk/client-s3';
import type { Client } from '@grpc/grpc-js';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadContext } from '../connections/contexts.ts';
import { ClientError, EXIT } from '../connections/errors.ts';
import { connectionOf } from '../connections/roles.ts';
import { connectionOptions, connectTemporal } from '../connections/temporal.ts';
import { say } from './log.ts';
import { AuthoritiesOfZones } from './zone-proxy/authorities.ts';
import { openZoneProxy } from './zone-proxy/server.ts';

/** A new zone's border takes longer than this to boot. */
const REFRESH_MS = 10_000;

/**
 * Runs the proxy through which the zones' Temporal workers reach Temporal: `zonewright zone-proxy` and
 * `node workers/zone-proxy.ts`. Its address, certificate and key are `zoneProxy` in the context (`ZONEWRIGHT_CONTEXT`). It reads
 * the zones' CA certificates, and none of their keys.
 */
export async function run(): Promise<never> {
  const context = loadContext();
  const { zoneProxy, temporal, store } = context;
  if (zoneProxy === undefined) {
    throw new ClientError(EXIT.usage, `cannot open the proxy: context "${context.name}" has no "zoneProxy"`);
  }
  const { connection } = await connectTemporal(context);
  const s3 = new S3Client({
    ...connectionOf(context, 'zone-proxy'),
    forcePathStyle: context.aws.endpoint !== undefined,
  });
  const authorities = new AuthoritiesOfZones(s3, store.bucket);
  const proxy = await openZoneProxy({
    listen: zoneProxy.listen,
    identity: { certificate: readFileSync(zoneProxy.certFile), privateKey: readFileSync(zoneProxy.keyFile) },
    // Only the types hide it.
    temporal: (connection as unknown as { readonly client: Client }).client,
    namespace: temporal.namespace,
    apiKey: connectionOptions(context).apiKey,
  });

  let lastError = '';
  async function refresh(): Promise<void> {
    try {
      proxy.admit(await authorities.look());
      lastError = '';
    } catch (error) {
      // Zones that are already known stay admitted.
      const { message } = error as Error;
      if (message !== lastError) {
        say({ level: 'WARN', message: 'cannot read the authorities of zones', error: message });
      }
      lastError = message;
    }
  }

  await refresh();
  say({ level: 'INFO', message: `zone proxy ready: port ${proxy.port}` });
  for (;;) {
    await sleep(REFRESH_MS);
    await refresh();
  }
}
