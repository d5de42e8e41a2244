import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Lease } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, getPath, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { instanceOf, unreadiness } from '../cloud/kubernetes/nodes.ts';
import { asActivity } from '../runtime/failures.ts';

const DELAY_MS = 1_000;

export interface ApiServerCheck {
  readonly address?: string;
}

export interface ComponentsCheck {
  /** The director on which they must lead: a restored etcd has the leases of those who led when it was backed up. */
  readonly instanceId?: string;
}

export interface NodeCheck {
  /** Name of the Node object; without it the node is looked for by its provider id. */
  readonly node?: string;
  readonly instanceId: string;
}

export const kubernetesQueries = (access: KubernetesAccess) => ({
  /**
   * Waits until the API server says of itself that it is ready; names the parts that are not. With an address it is
   * that director's, past the proxy.
   */
  'apiserver.ready': asActivity('check the API server', async ({ address }: ApiServerCheck) => {
    const server = address === undefined ? access.server : `https://${address}:6443`;
    const { status, body } = await getPath(
      { ...access, server },
      '/readyz?verbose',
      Context.current().cancellationSignal,
    );
    if (status === 401)
      throw new ZonewrightError('CloudRefused', 'Cannot check the API server: it answers 401');
    // One that has just started answers 403 until it has read who may do what.
    const failed = body.split('\n').filter((line) => line.startsWith('[-]'));
    if (status === 200 && failed.length === 0) return { server };
    const because = failed.length > 0 ? failed.join('; ') : `it answers ${status}`;
    throw new NotYet(`waiting until the API server is ready: ${because}`, DELAY_MS, { failed });
  }),

  /** Waits until controller manager and scheduler have a leader that is alive. */
  'components.ready': asActivity('check the control plane', async ({ instanceId = '' }: ComponentsCheck) => {
    const { coordination } = connectKubernetes(access, Context.current().cancellationSignal);
    const leaders = await Promise.all(
      ['kube-controller-manager', 'kube-scheduler'].map(async (name) => {
        const read = () => orNoObject(coordination.readNamespacedLease({ name, namespace: 'kube-system' }));
        return { name, holder: await leaderOf(read) };
      }),
    );
    // A leader calls itself by its hostname, which begins with the id of its instance.
    const dead = leaders.filter(({ holder }) => !holder?.startsWith(instanceId)).map(({ name }) => name);
    if (dead.length > 0) throw new NotYet(`waiting for a leader of ${dead.join(', ')}`, DELAY_MS, { dead });
    return Object.fromEntries(leaders.map(({ name, holder }) => [name, holder]));
  }),

  /** Waits until the node of this very instance is ready. */
  'node.ready': asActivity('check node', async ({ node: name, instanceId }: NodeCheck) => {
    const { core } = connectKubernetes(access, Context.current().cancellationSignal);
    const node =
      name === undefined
        ? (await core.listNode()).items.find((one) => instanceOf(one) === instanceId)
        : await orNoObject(core.readNode({ name }));
    if (!node) throw new NotYet(`waiting for node "${name ?? instanceId}" to register`, DELAY_MS);
    if (instanceOf(node) !== instanceId) {
      throw new ZonewrightError(
        'GateFailed',
        `Node "${node.metadata?.name}" is of instance "${instanceOf(node) ?? 'none'}", expected "${instanceId}"`,
      );
    }
    const because = unreadiness(node);
    if (because !== undefined)
      throw new NotYet(`waiting for node "${node.metadata?.name}" to be ready: ${because}`, DELAY_MS);
    return { node: node.metadata?.name ?? '', uid: node.metadata?.uid ?? '' };
  }),
});

/** Leaders renew theirs every 2 s and lose it after 15 s. */
const FRESH_MS = 30_000;
/** A leader renews its lease every two seconds. */
const RENEWED_MS = 2_500;

const renewedAt = (lease: V1Lease | undefined): number => new Date(lease?.spec?.renewTime ?? 0).getTime();
/** A leader that steps down writes the time and no name. */
const holderOf = (lease: V1Lease | undefined): string | undefined => lease?.spec?.holderIdentity || undefined;

/**
 * Who holds a lease and is alive; `undefined` where nobody is. Its time is that of another machine: where it is far from ours, a
 * renewal is waited for, which may be a successor's.
 */
export async function leaderOf(read: () => Promise<V1Lease | undefined>): Promise<string | undefined> {
  const lease = await read();
  if (renewedAt(lease) === 0) return undefined;
  if (Math.abs(Date.now() - renewedAt(lease)) < FRESH_MS) return holderOf(lease);
  await sleep(RENEWED_MS);
  const later = await read();
  return renewedAt(later) > renewedAt(lease) ? holderOf(later) : undefined;
}
