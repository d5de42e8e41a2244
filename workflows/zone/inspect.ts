/**
 * Read-only workflows that let clients query what only a Temporal worker can reach, usually the inside of a zone. They
 * are not operations: they take no lock, leave no record and have nothing to undo.
 */
import { z } from 'zod';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { parse } from '../../domain/input/parse.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { clusterProblems, type ClusterState, type ClusterStateOptions } from '../../domain/cluster.ts';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  scheduleReadOnlyActivity,
  type ReadActivityResult,
  scheduleMutation,
} from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { HEALTH_CHECK_MS_PER_MACHINE } from '../../domain/zone/state/health.ts';
import type { LivePlan, ReleaseRequest } from '../../domain/applications/release.ts';
import { serviceName } from '../../domain/discovery/values.ts';
import { MINUTE } from '../../domain/durations.ts';
import { workflowInfo } from '@temporalio/workflow';
import { authorizeComparison } from '../runtime/release-scope.ts';

const nodeInput = z.strictObject({
  zone: z.string().min(1),
  node: z.string().min(1),
  instanceId: z.string().min(1),
});
const zoneInput = z.strictObject({ zone: z.string().min(1) });

const serviceInput = zoneInput.extend({ service: z.string().min(1) });

const shortTimeouts = (summary: string, moreMs = 0) => ({
  startToCloseTimeout: 10_000 + moreMs,
  scheduleToCloseTimeout: 15_000 + moreMs,
  summary,
});

/** Describes a node and its pods, for the plan of its removal. */
export async function inspectNode(raw: unknown) {
  const { zone, ...node } = parse(nodeInput, raw, 'the input of LookAtNode');
  return scheduleReadOnlyActivity['node.look'](node, shortTimeouts(`describing ${node.node}`), zone);
}

const lostInput = zoneInput.extend({ environment: z.string().min(1) });

/** Lists the resources tagged for a zone, for the plan of a wipe. */
export async function inspectZoneForWipe(raw: unknown) {
  const lost = parse(lostInput, raw, 'the input of LookAtLostZone');
  return scheduleReadOnlyActivity['zone.lost'](lost, {
    ...SHORT_ACTIVITY_OPTIONS,
    summary: `listing the resources tagged for ${lost.zone}`,
  });
}

const foundInput = lostInput.extend({ remove: z.boolean() });

/** Reads a zone's state from the zone store and AWS, to plan its adoption after Temporal's state was lost. */
export async function inspectZoneForAdoption(raw: unknown) {
  const found = parse(foundInput, raw, 'the input of LookAtFoundZone');
  return scheduleReadOnlyActivity['zone.found'](found, {
    ...SHORT_ACTIVITY_OPTIONS,
    summary: `reading the state of ${found.zone}`,
  });
}

/** Describes service discovery: the routed instances, each router's loaded revision, and any entries that were skipped. */
export async function inspectDiscovery(raw: unknown) {
  const { zone } = parse(zoneInput, raw, 'the input of LookAtDiscovery');
  return scheduleReadOnlyActivity['discovery.look']({}, shortTimeouts('describing service discovery'), zone);
}

/** Describes each instance of a service. */
export async function inspectService(raw: unknown) {
  const { zone, service } = parse(serviceInput, raw, 'the input of LookAtService');
  return scheduleReadOnlyActivity['service.instances'](
    { service },
    shortTimeouts(`describing ${service}`),
    zone,
  );
}

/** Describes the generations of services, for a plan. */
export async function inspectGenerations(raw: unknown): Promise<ReadActivityResult<'services.look'>> {
  const { zone, services } = parse(
    zoneInput.extend({ services: z.array(z.string()) }),
    raw,
    'the input of LookAtGenerations',
  );
  return scheduleReadOnlyActivity['services.look'](
    { services },
    shortTimeouts('describing the services'),
    zone,
  );
}

const releaseInput = zoneInput.extend({
  proof: z.unknown().optional(),
  request: z.custom<ReleaseRequest>(
    (value) =>
      z.object({ application: serviceName, deployments: z.array(z.unknown()) }).safeParse(value).success,
  ),
});

/** Compares an application with the cluster, for a plan. Its bundle must be in the zone store. */
export async function inspectApplication(raw: unknown): Promise<LivePlan> {
  const { zone, request } = parse(releaseInput, raw, 'the input of LookAtApplication');
  await authorizeComparison(zone, request, raw as object);
  const { application: service, bundle: wanted } = request;
  const lease = { none: workflowInfo().workflowId };
  const delivering = shortTimeouts(`delivering the manifests of ${service}`, MINUTE);
  if (wanted !== undefined)
    await scheduleMutation['manifests.deliver'](
      { zone, service, purpose: 'plan', wanted },
      { lease },
      delivering,
    );
  return scheduleReadOnlyActivity['application.plan'](
    { request },
    shortTimeouts(`comparing ${service} with the cluster`, 4 * MINUTE),
    zone,
  );
}

/** Describes the state of a zone's cluster. */
export const inspectZone = async (raw: unknown): Promise<ClusterState> =>
  checkCluster(parse(zoneInput, raw, 'the input of LookAtZone').zone);

const healthInput = zoneInput.extend({
  machines: z.int().min(0).default(0),
  directors: z.array(z.strictObject({ machine: z.string(), instanceId: z.string(), privateIp: z.ipv4() })),
});

/** Runs once the health checks that the ZoneWatch workflow runs continuously. */
export async function inspectZoneHealth(raw: unknown) {
  const { zone, directors, machines } = parse(healthInput, raw, 'the input of LookAtHealth');
  return scheduleReadOnlyActivity['cluster.watch'](
    { directors, limitMs: 0 },
    shortTimeouts(`checking the health of ${zone}`, machines * HEALTH_CHECK_MS_PER_MACHINE),
    zone,
  );
}

/** Lists the AWS resources that the cluster's controllers created, for a plan that destroys the zone. */
export async function inspectClusterAwsResources(raw: unknown): Promise<ClusterResources> {
  const { zone } = parse(zoneInput, raw, 'the input of LookAtClusterMade');
  return scheduleReadOnlyActivity['cluster.made'](
    {},
    shortTimeouts(`listing the AWS resources created by the cluster of ${zone}`),
    zone,
  );
}

/**
 * Runs the health checks of zone creation once. A failed check is reported as a problem and does not stop the others.
 */
export async function checkCluster(zone: string, wanted: ClusterStateOptions = {}): Promise<ClusterState> {
  const once = (what: string) => ({ ...shortTimeouts(`checking ${what}`), ...ONCE });
  const [etcd, api, routing] = await Promise.all([
    orReason('etcd', scheduleReadOnlyActivity['etcd.answers']({}, once('etcd'), zone)),
    orReason('the API server', scheduleReadOnlyActivity['apiserver.ready']({}, once('the API server'), zone)),
    orReason('routing', scheduleReadOnlyActivity['discovery.look']({ onlyIll: true }, once('routing'), zone)),
  ]);
  const problems = [etcd, api, routing].flatMap(({ reason }) => reason ?? []);
  if (routing.found !== undefined) problems.push(...routingProblems(routing.found));
  // Without the API server, the remaining checks would only repeat its error.
  if (api.found === undefined) return { nodesUnseen: api.reason ?? '', problems };
  const [components, nodes] = await Promise.all([
    orReason(
      'the control plane',
      scheduleReadOnlyActivity['components.ready']({}, once('the control plane'), zone),
    ),
    orReason('the nodes', scheduleReadOnlyActivity['nodes.look'](wanted, once('the nodes'), zone)),
  ]);
  problems.push(...[components, nodes].flatMap(({ reason }) => reason ?? []));
  const seen = nodes.found === undefined ? { nodesUnseen: nodes.reason ?? '' } : { nodes: nodes.found };
  return { ...seen, problems };
}

/** Checks once whether the given Kubernetes objects are ready. Returns the problems, if any. */
export async function checkObjectReadiness(zone: string, objects: readonly ObjectRef[]): Promise<string[]> {
  if (objects.length === 0) return [];
  const what = 'initial resources';
  const check = scheduleReadOnlyActivity['objects.ready'](
    { objects },
    { ...shortTimeouts(`checking ${what}`), ...ONCE },
    zone,
  );
  const { reason } = await orReason(what, check);
  return reason === undefined ? [] : [reason];
}

/** Activity options for a single attempt. A user is waiting for the result, and can run the command again. */
const ONCE = { startToCloseTimeout: '5 seconds', retry: { maximumAttempts: 1 } } as const;

/** Returns a check's result, or the reason why it failed. The reason is prefixed with `what` unless it includes it. */
const orReason = <T>(what: string, check: Promise<T>): Promise<{ found?: T; reason?: string }> =>
  check.then(
    (found) => ({ found }),
    (error: unknown) => {
      const reason = reasonOf(error);
      return { reason: reason.includes(what) ? reason : `${what}: ${reason}` };
    },
  );

export async function whyUnhealthy(zone: string): Promise<string | undefined> {
  const [problem] = clusterProblems(await checkCluster(zone, { onlyIll: true }));
  return problem && `${zone} is not healthy: ${problem}`;
}
