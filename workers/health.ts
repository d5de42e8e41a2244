/**
 * Container health check. `node workers/health.ts <workflows|aws|pki>` exits with 0 if a Temporal worker on this host
 * polls that task queue, and with 1 otherwise. With `zone-proxy`, it exits with 0 if the proxy on this host serves a
 * certificate that has not expired.
 */
import { hostname } from 'node:os';
import { TASK_QUEUES } from '../domain/queues.ts';
import { loadContext } from '../connections/contexts.ts';
import { TASK_QUEUE_TYPES } from '../connections/pollers.ts';
import { fetchServerCertificate } from '../connections/served-certificate.ts';
import { connectTemporal } from '../connections/temporal.ts';

const RECENT_MS = 120_000;
const HANDSHAKE_MS = 3_000;
const PROXY = 'zone-proxy';

/** True if a worker on this host recently polled the task queue. Workers are matched by their identity, `<pid>@<host>`. */
async function isPolling(host: keyof typeof TASK_QUEUES): Promise<boolean> {
  // This check reads no payload, so it does not need the payload keys.
  const { payloadEncryption: _, ...context } = loadContext();
  const client = await connectTemporal(context);
  try {
    const { pollers } = await client.workflowService.describeTaskQueue({
      namespace: client.options.namespace,
      taskQueue: { name: TASK_QUEUES[host] },
      taskQueueType: host === 'workflows' ? TASK_QUEUE_TYPES.workflows : TASK_QUEUE_TYPES.activities,
    });
    return (pollers ?? []).some(
      ({ identity, lastAccessTime }) =>
        identity?.endsWith(`@${hostname()}`) === true &&
        Date.now() - Number(lastAccessTime?.seconds ?? 0) * 1000 < RECENT_MS,
    );
  } finally {
    await client.connection.close();
  }
}

async function isProxyServing(): Promise<true> {
  const { name, zoneProxy } = loadContext();
  if (zoneProxy?.listen === undefined) throw new Error(`context "${name}" has no "zoneProxy"`);
  const { valid_to: validTo } = await fetchServerCertificate(zoneProxy.listen, HANDSHAKE_MS);
  if (Date.parse(validTo) < Date.now())
    throw new Error(`the zone proxy's certificate expired on ${validTo}: replace "${zoneProxy.certFile}"`);
  return true;
}

const [host = ''] = process.argv.slice(2);
const known = [...Object.keys(TASK_QUEUES), PROXY];
if (!known.includes(host)) {
  process.stderr.write(`error: cannot check "${host}": expected one of ${known.join(', ')}\n`);
  process.exit(2);
}
const check = host === PROXY ? isProxyServing() : isPolling(host as keyof typeof TASK_QUEUES);
const healthy = await check.catch((error: unknown) => {
  process.stderr.write(`error: ${error instanceof Error ? error.message : String(error)}\n`);
  return false;
});
process.exitCode = healthy ? 0 : 1;
