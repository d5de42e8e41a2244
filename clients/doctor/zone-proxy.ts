/** Checks that borders can reach Temporal or the zone proxy, and will trust its certificate. */
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { isTaskQueuePolled } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { zoneQueue } from '../../domain/queues.ts';
import {
  checksReachability,
  findReachabilityProblem,
  requiresPublicProxy,
  warnOfUnreachableProxy,
  zonesBehindProxy,
} from '../../planning/account/proxy-reachability.ts';
import {
  lacksZoneProxy,
  temporalTlsIssues,
  TLS_TIMEOUT_MS,
} from '../../planning/account/temporal-identity.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';
import type { SkippedCheckReporter } from './skipping.ts';

export async function findBorderConnectionIssues(
  context: ZonewrightContext,
  aws: AwsClients,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  if (lacksZoneProxy(context)) {
    skip('the context has no "zoneProxy", so the address that borders connect to is unknown');
    return [];
  }
  const [tlsIssues, problem] = await Promise.all([
    temporalTlsIssues(context),
    checksReachability(context) ? findReachabilityProblem(context, TLS_TIMEOUT_MS) : undefined,
  ]);
  if (problem === undefined) return tlsIssues;
  // Other checks report a zone store or a Temporal that does not respond.
  const isReached = await isAnyBorderConnected(context, aws).catch(() => false);
  if (isReached) return tlsIssues;
  if (requiresPublicProxy(context)) return [...tlsIssues, problem.issue];
  warnOfUnreachableProxy(problem.issue);
  return tlsIssues;
}

/** A connected border shows that the address works, whatever this computer sees of it. */
async function isAnyBorderConnected(context: ZonewrightContext, aws: AwsClients): Promise<boolean> {
  const zones = zonesBehindProxy(context, await listZoneManifests(aws, context.store.bucket));
  if (zones.length === 0) return false;
  const client = await connectTemporal(context);
  try {
    const polled = zones.map((zone) => isTaskQueuePolled(client, zoneQueue(zone), 'activities'));
    return (await Promise.all(polled)).includes(true);
  } finally {
    await client.connection.close();
  }
}
