import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Lease } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import {
  connectKubernetes,
  sendApiServerGetRequest,
  type KubernetesAccess,
} from '../cloud/kubernetes/client.ts';
import { instanceIdOfNode, nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { asActivity } from '../runtime/failures.ts';

const DELAY_MS = 1_000;

export interface ApiServerCheck {
  readonly address?: string;
}

export interface ControlPlaneLeadersCheck {
  /** The director that must hold the leader election leases. A restored etcd still has those of former leaders. */
  readonly instanceId?: string;
}

export interface NodeReadyCheck {
  /** Name of the Node object. If omitted, the node is found by its provider id. */
  readonly node?: string;
  readonly instanceId: string;
}

export const controlPlaneQueries = (access: KubernetesAccess) => ({
  /**
   * Waits until the API server's `/readyz` passes, and reports the failing checks until then.
   * If `address` is given, queries that director directly instead of going through the proxy.
   */
  'apiserver.ready': asActivity('check the API server', async ({ address }: ApiServerCheck) => {
    const server = address === undefined ? access.server : `https://${address}:6443`;
    const { status, body } = await sendApiServerGetRequest(
      { ...access, server },
      '/readyz?verbose',
      Context.current().cancellationSignal,
    );
    if (status === 401)
      throw new ZonewrightError('CloudRefused', 'Cannot check the API server: it returned HTTP 401');
    // An API server that has just started returns 403 until it has loaded its RBAC rules.
    const failed = body.split('\n').filter((line) => line.startsWith('[-]'));
    if (status === 200 && failed.length === 0) return { server };
    const because = failed.length > 0 ? failed.join('; ') : `it returned HTTP ${status}`;
    throw new NotYet(`waiting until the API server is ready: ${because}`, DELAY_MS, { failed });
  }),

  /** Waits until the controller manager and the scheduler each have a live leader. */
  'components.ready': asActivity(
    'check the control plane',
    async ({ instanceId = '' }: ControlPlaneLeadersCheck) => {
      const { coordination } = connectKubernetes(access, Context.current().cancellationSignal);
      const leaders = await Promise.all(
        ['kube-controller-manager', 'kube-scheduler'].map(async (name) => {
          const read = () =>
            undefinedIf404(coordination.readNamespacedLease({ name, namespace: 'kube-system' }));
          return { name, holder: await findLiveKubernetesLeaseHolder(read) };
        }),
      );
      // The holder identity starts with the leader's hostname, which starts with its instance id.
      const dead = leaders.filter(({ holder }) => !holder?.startsWith(instanceId)).map(({ name }) => name);
      if (dead.length > 0) throw new NotYet(`waiting for a leader of ${dead.join(', ')}`, DELAY_MS, { dead });
      return Object.fromEntries(leaders.map(({ name, holder }) => [name, holder]));
    },
  ),

  /** Waits until the instance's node is ready. Fails if the node name belongs to a different instance. */
  'node.ready': asActivity('check node', async ({ node: name, instanceId }: NodeReadyCheck) => {
    const { core } = connectKubernetes(access, Context.current().cancellationSignal);
    const node =
      name === undefined
        ? (await core.listNode()).items.find((one) => instanceIdOfNode(one) === instanceId)
        : await undefinedIf404(core.readNode({ name }));
    if (!node) throw new NotYet(`waiting for node "${name ?? instanceId}" to register`, DELAY_MS);
    if (instanceIdOfNode(node) !== instanceId) {
      throw new ZonewrightError(
        'GateFailed',
        `Node "${node.metadata?.name}" belongs to instance "${instanceIdOfNode(node) ?? 'none'}", expected "${instanceId}"`,
      );
    }
    const because = nodeNotReadyReason(node);
    if (because !== undefined)
      throw new NotYet(`waiting for node "${node.metadata?.name}" to be ready: ${because}`, DELAY_MS);
    return { node: node.metadata?.name ?? '', uid: node.metadata?.uid ?? '' };
  }),
});

/** A lease renewed within this time is considered live. Leaders lose their lease after 15 s without renewal. */
const FRESH_MS = 30_000;
/** How long to wait for a leader election lease to be renewed. Leaders renew it every 2 s. */
const RENEWED_MS = 2_500;

const renewedAt = (lease: V1Lease | undefined): number => new Date(lease?.spec?.renewTime ?? 0).getTime();
/** Returns a lease's holder, or `undefined` if the leader has stepped down and cleared the holder identity. */
const holderOf = (lease: V1Lease | undefined): string | undefined => lease?.spec?.holderIdentity || undefined;

/**
 * Returns the live holder of a Kubernetes lease, or `undefined` if there is none. The renew time comes from another
 * machine's clock, so if it is far from ours, this waits for the next renewal, which may come from a new leader.
 */
export async function findLiveKubernetesLeaseHolder(
  read: () => Promise<V1Lease | undefined>,
): Promise<string | undefined> {
  const lease = await read();
  if (renewedAt(lease) === 0) return undefined;
  if (Math.abs(Date.now() - renewedAt(lease)) < FRESH_MS) return holderOf(lease);
  await sleep(RENEWED_MS);
  const later = await read();
  return renewedAt(later) > renewedAt(lease) ? holderOf(later) : undefined;
}
