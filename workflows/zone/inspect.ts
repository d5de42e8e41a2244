/**
 * What only a worker inside a zone can see, for a person who asks. No operations: they change nothing, so they wait for
 * nobody and leave no record.
 */
import { z } from 'zod';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { parse } from '../../domain/input/parse.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { ClusterState, Wanted } from '../../domain/cluster.ts';
import type { ClusterMade } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { scheduleLook, type LookInput, type LookName } from '../runtime/activities.ts';
import { LOOK } from '../runtime/retries.ts';
import { MS_A_MACHINE } from '../../domain/zone/state/health.ts';

const nodeInput = z.strictObject({
  zone: z.string().min(1),
  node: z.string().min(1),
  instanceId: z.string().min(1),
});
const zoneInput = z.strictObject({ zone: z.string().min(1) });

const serviceInput = zoneInput.extend({ service: z.string().min(1) });

const briefly = (summary: string, moreMs = 0) => ({
  startToCloseTimeout: 10_000 + moreMs,
  scheduleToCloseTimeout: 15_000 + moreMs,
  summary,
});

/** What a node carries, for a person who plans its removal. */
export async function lookAtNode(raw: unknown) {
  const { zone, ...node } = parse(nodeInput, raw, 'the input of LookAtNode');
  return scheduleLook('node.look', node, briefly(`looking at ${node.node}`), zone);
}

const lostInput = zoneInput.extend({ environment: z.string().min(1) });

/** What bears the tags of a zone, for a person who plans to wipe it. */
export async function lookAtLostZone(raw: unknown) {
  const lost = parse(lostInput, raw, 'the input of LookAtLostZone');
  return scheduleLook('zone.lost', lost, { ...LOOK, summary: `looking what bears the tags of ${lost.zone}` });
}

const foundInput = lostInput.extend({ remove: z.boolean() });

/** What is known of a zone beside Temporal, for a person who plans to adopt it. */
export async function lookAtFoundZone(raw: unknown) {
  const found = parse(foundInput, raw, 'the input of LookAtFoundZone');
  return scheduleLook('zone.found', found, { ...LOOK, summary: `looking what there is of ${found.zone}` });
}

/** Who is routed where, how far routers are, and what was skipped. */
export async function lookAtDiscovery(raw: unknown) {
  const { zone } = parse(zoneInput, raw, 'the input of LookAtDiscovery');
  return scheduleLook('discovery.look', {}, briefly('looking at what is routed'), zone);
}

/** How each instance of a service is. */
export async function lookAtService(raw: unknown) {
  const { zone, service } = parse(serviceInput, raw, 'the input of LookAtService');
  return scheduleLook('service.instances', { service }, briefly(`looking at ${service}`), zone);
}

/** How the cluster of a zone is. */
export const lookAtZone = async (raw: unknown): Promise<ClusterState> =>
  clusterOf(parse(zoneInput, raw, 'the input of LookAtZone').zone);

const healthInput = zoneInput.extend({
  machines: z.int().min(0).default(0),
  directors: z.array(z.strictObject({ machine: z.string(), instanceId: z.string(), privateIp: z.ipv4() })),
});

/** How each layer of a zone is, as its watch sees it. */
export async function lookAtHealth(raw: unknown) {
  const { zone, directors, machines } = parse(healthInput, raw, 'the input of LookAtHealth');
  return scheduleLook(
    'cluster.watch',
    { directors, limitMs: 0 },
    briefly(`looking at the health of ${zone}`, machines * MS_A_MACHINE),
    zone,
  );
}

/** What controllers of its cluster have made in the account, for a person who plans to do without the zone. */
export async function lookAtClusterMade(raw: unknown): Promise<ClusterMade> {
  const { zone } = parse(zoneInput, raw, 'the input of LookAtClusterMade');
  return scheduleLook('cluster.made', {}, briefly(`looking what ${zone} has in the account`), zone);
}

/**
 * What the creation of a zone waited for, asked once. What is not as it should be says so, and keeps nothing else from being
 * looked at.
 */
export async function clusterOf(zone: string, wanted: Wanted = {}): Promise<ClusterState> {
  const once = <N extends LookName>(name: N, what: string, input: Wanted = {}) =>
    orReason(
      what,
      scheduleLook(name, input as LookInput<N>, { ...briefly(`looking at ${what}`), ...ONCE }, zone),
    );
  const [etcd, api, routing] = await Promise.all([
    once('etcd.answers', 'etcd'),
    once('apiserver.ready', 'the API server'),
    once('discovery.look', 'routing', { onlyIll: true }),
  ]);
  const problems = [etcd, api, routing].flatMap(({ reason }) => reason ?? []);
  if (routing.found !== undefined) problems.push(...routingProblems(routing.found));
  // Without an API server they would only say the same once more.
  if (api.found === undefined) return { nodesUnseen: api.reason ?? '', problems };
  const [components, nodes] = await Promise.all([
    once('components.ready', 'the control plane'),
    once('nodes.look', 'the nodes', wanted),
  ]);
  problems.push(...[components, nodes].flatMap(({ reason }) => reason ?? []));
  const seen = nodes.found === undefined ? { nodesUnseen: nodes.reason ?? '' } : { nodes: nodes.found };
  return { ...seen, problems };
}

/** Why some of these objects are not ready, asked once; nothing where all are. */
export async function objectProblems(zone: string, objects: readonly ObjectRef[]): Promise<string[]> {
  if (objects.length === 0) return [];
  const what = 'initial resources';
  const look = scheduleLook(
    'objects.ready',
    { objects },
    { ...briefly(`looking at ${what}`), ...ONCE },
    zone,
  );
  const { reason } = await orReason(what, look);
  return reason === undefined ? [] : [reason];
}

/** A person waits for the answer, and can ask again. */
const ONCE = { startToCloseTimeout: '5 seconds', retry: { maximumAttempts: 1 } } as const;

/** What was found, or why nothing was. What took too long does not say itself what it was. */
const orReason = <T>(what: string, look: Promise<T>): Promise<{ found?: T; reason?: string }> =>
  look.then(
    (found) => ({ found }),
    (error: unknown) => {
      const reason = reasonOf(error);
      return { reason: reason.includes(what) ? reason : `${what}: ${reason}` };
    },
  );
