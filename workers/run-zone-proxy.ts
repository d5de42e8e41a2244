import { STSClient } from '@aws-sdk/client-sts';
import type { Connection } from '@temporalio/client';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadContext, type ZonewrightContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { loadPayloadCodec } from '../connections/payloads/keys.ts';
import { awsConnectionOf } from '../connections/roles.ts';
import { assertServerContext, temporalConnectionOptions, connectTemporal } from '../connections/temporal.ts';
import { writeLog } from './log.ts';
import { ZoneCaCache } from './zone-proxy/authorities.ts';
import { readServerIdentity } from './zone-proxy/identity.ts';
import { openZoneProxy } from './zone-proxy/server.ts';
import { TemporalConnectionPool } from './zone-proxy/upstream.ts';
import {
  openUserListener,
  type UserListener,
  type UserListenerOptions,
} from './zone-proxy/users/listener.ts';
import { loginSettingsPublisher } from './zone-proxy/users/publish.ts';
import { TokenVerifier } from './zone-proxy/users/tokens.ts';
import { createS3Client } from '../connections/backups/s3-client.ts';

/** How often the proxy reloads its certificate and the zones' CAs. A new zone's border takes longer than this to boot. */
const REFRESH_MS = 10_000;

/**
 * Runs the proxy through which the zones' Temporal workers and users reach Temporal: `zonewright zone-proxy` and
 * `node workers/zone-proxy.ts`. Its address, certificate and key are `zoneProxy` in the context (`ZONEWRIGHT_CONTEXT`). It reads
 * the zones' CA certificates, and none of their keys. It reloads its own certificate when the files change.
 */
export async function run(): Promise<never> {
  const context = loadContext();
  const { temporal, store } = context;
  const zoneProxy = serverSettings(context);
  const codec = await loadPayloadCodec(context, 'zone-proxy');
  // This connection only checks that Temporal is reachable. The pool opens its own, with the same settings.
  const connection = (await connectTemporal(context, codec)).connection as Connection;
  await connection.close();
  const s3 = createS3Client(awsConnectionOf(context, 'zone-proxy'));
  const authorities = new ZoneCaCache(s3, store.bucket);
  let identity = readServerIdentity(zoneProxy);
  const shared = {
    identity,
    temporal: new TemporalConnectionPool(connection.options),
    namespace: temporal.namespace,
    formerNamespaces: zoneProxy.formerNamespaces,
    apiKey: temporalConnectionOptions(context).apiKey,
    codec,
  };
  const proxy = await openZoneProxy({ ...shared, listen: zoneProxy.listen });
  const users = await listenForUsers(context, shared);

  // After a failure the proxy keeps its current CAs and certificate.
  const tasks = [
    warningOnce('cannot reload the certificate of the zone proxy', async () => {
      const read = readServerIdentity(zoneProxy);
      if (read.certificate.equals(identity.certificate)) return;
      proxy.present(read);
      users?.present(read);
      identity = read;
      const { validTo } = new X509Certificate(read.certificate);
      writeLog({ level: 'INFO', message: `zone proxy reloaded its certificate: valid until ${validTo}` });
    }),
    warningOnce("cannot read the zones' CA certificates", async () =>
      proxy.admit(await authorities.refresh()),
    ),
    warningOnce(
      'cannot publish the login settings; "zonewright aws setup" grants the permission',
      loginSettingsPublisher(s3, context),
    ),
  ];

  for (const task of tasks) await task();
  writeLog({ level: 'INFO', message: `zone proxy ready: port ${proxy.port}` });
  // Separate loops: a request to the zone store that hangs must not hold up a renewed certificate.
  return Promise.race(tasks.map(repeat));
}

function serverSettings(context: ZonewrightContext) {
  assertServerContext(context);
  const { listen, certFile, keyFile } = context.zoneProxy ?? {};
  if (listen === undefined || certFile === undefined || keyFile === undefined)
    throw new ClientError(
      'usage',
      `cannot start the zone proxy: context "${context.name}" has no "zoneProxy"`,
    );
  return { ...context.zoneProxy, listen, certFile, keyFile };
}

async function listenForUsers(
  context: ZonewrightContext,
  shared: Omit<UserListenerOptions, 'listen' | 'tokens' | 'context'>,
): Promise<UserListener | undefined> {
  if (context.zoneProxy?.users === undefined) return undefined;
  const { address, listen } = context.zoneProxy.users;
  // The user's signature replaces this client's, so logins work even if the proxy's own credentials do not.
  const credentials = { accessKeyId: 'unused', secretAccessKey: 'unused' };
  const sts = new STSClient({ ...awsConnectionOf(context), credentials });
  const tokens = new TokenVerifier(sts, { address, bucket: context.store.bucket });
  return openUserListener({ ...shared, listen, tokens, context });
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
