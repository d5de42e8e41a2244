/** Reaches this node's own API server as kubeadm's administrator, and waits for it. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import {
  closeApiServerConnectionPool,
  connectKubernetes,
  sendApiServerGetRequest,
  type KubernetesAccess,
} from '../../activities/cloud/kubernetes/client.ts';
import { withScratchFolder } from '../../activities/etcd/scratch.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { serverOfPod } from '../../domain/kubeadm/static-pods.ts';
import { retry } from '../../connections/retry.ts';
import { KUBERNETES, readStaticPods } from './surviving-node.ts';

export type Api = ReturnType<typeof connectKubernetes> & { readonly access: KubernetesAccess };

/** `super-admin.conf` needs no binding in the cluster, but only the first node has it. */
export const withApi = <T>(signal: AbortSignal, body: (api: Api) => Promise<T>): Promise<T> =>
  withScratchFolder({ folder: '/run', prefix: 'zonewright-restore-' }, async (folder) => {
    const config = new KubeConfig();
    config.loadFromFile(
      `${KUBERNETES}/${existsSync(`${KUBERNETES}/super-admin.conf`) ? 'super-' : ''}admin.conf`,
    );
    const cluster = config.getCurrentCluster();
    const user = config.getCurrentUser();
    const asFile = (name: string, data = ''): string => {
      writeFileSync(join(folder, name), Buffer.from(data, 'base64'), { mode: 0o600 });
      return join(folder, name);
    };
    const access = {
      server: serverOfPod(readStaticPods()['kube-apiserver']),
      caFile: cluster?.caFile ?? asFile('ca.crt', cluster?.caData),
      certFile: user?.certFile ?? asFile('admin.crt', user?.certData),
      keyFile: user?.keyFile ?? asFile('admin.key', user?.keyData),
    };
    try {
      return await body({ ...connectKubernetes(access, signal), access });
    } finally {
      await closeApiServerConnectionPool(access);
    }
  });

/** The cluster has not come to work in time. */
export class CheckFailed extends Error {}

/** Repeats `attempt` until it no longer throws. */
export type Await = <T>(what: string, attempt: () => Promise<T>) => Promise<T>;

const REPORT_AFTER_MS = 45_000;

function causeOf(error: unknown): string {
  const { body } = error as { body?: unknown };
  const [, message] = /"message":"((?:[^"\\]|\\.)*)"/.exec(typeof body === 'string' ? body : '') ?? [];
  return message?.replaceAll('\\"', '"') ?? reasonOf(error);
}

/** All waits share one deadline. */
export function waitsUntil(deadline: number, signal: AbortSignal, report: (line: string) => void): Await {
  return async (what, attempt) => {
    report(`waiting for ${what}`);
    let reportAt = Date.now() + REPORT_AFTER_MS;
    const onRetry = (error: unknown): void => {
      if (Date.now() < reportAt) return;
      report(`still waiting for ${what}: ${causeOf(error)}`);
      reportAt += REPORT_AFTER_MS;
    };
    try {
      return await retry(attempt, { giveUpMs: deadline - Date.now(), pauseMs: 500, signal, onRetry });
    } catch (error) {
      signal.throwIfAborted();
      throw new CheckFailed(`gave up waiting for ${what}: ${causeOf(error)}`);
    }
  };
}

export async function assertApiServerReady({ access }: Api, signal: AbortSignal): Promise<void> {
  const { status, body } = await sendApiServerGetRequest(access, '/readyz', signal);
  if (status === 200) return;
  const failed = body.match(/(?<=^\[-\])\S+/gm)?.join(', ');
  const hint = failed?.includes('informer-sync')
    ? '; its encryption configuration may lack a key of the backup'
    : '';
  throw new Error(failed ? `it fails the checks ${failed}${hint}` : `it answers ${status}`);
}

/** For `catch`: ignores one HTTP status of the API server. */
export const unless =
  (status: number) =>
  (error: unknown): undefined => {
    if ((error as { code?: number }).code !== status) throw error;
    return undefined;
  };
