/** Runs one stage of an installation and waits for it: for the zone file's `resources`, and for applications. */
import { Context } from '@temporalio/activity';
import type { V1Pod } from '@kubernetes/client-node';
import pMap from 'p-map';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { lastExitText, whyPodIsNotReady } from '../../../domain/failures/pod.ts';
import {
  objectRefOf,
  type KubernetesObject,
  type ObjectRef,
} from '../../../domain/zone/kubernetes/initial-resources.ts';
import {
  jobFailureReason,
  notReadyReason,
  runsToCompletion,
} from '../../../domain/zone/kubernetes/readiness.ts';
import type { ApplyStage } from '../../../domain/zone/kubernetes/resource-stages.ts';
import { connectKubernetes, type KubernetesAccess } from './client.ts';
import { fromKubernetesError, undefinedIf404 } from './errors.ts';
import { createKubernetesObjectClient, withoutContent, type KubernetesObjectClient } from './objects-api.ts';
import { podNameOf, statusWithLastOutput } from './pods.ts';

export interface InstalledObject {
  readonly object: KubernetesObject;
  readonly label: string;
  /** The default for an object that specifies no namespace. */
  readonly namespace: string;
  /** If set, an error does not quote the API server. */
  readonly isSecret?: boolean;
}

/** Idempotent. It never deletes a Job or a Pod that is running. */
export async function installObjects(
  api: KubernetesObjectClient,
  action: ApplyStage['action'],
  objects: readonly InstalledObject[],
): Promise<void> {
  for (const { object, label, namespace, isSecret } of objects) {
    try {
      if (action === 'delete') await removeWhenFinished(api, objectRefOf(object, namespace));
      else await api[action](object, namespace);
    } catch (thrown) {
      const error = isSecret ? withoutContent(thrown) : thrown;
      if (error instanceof NotYet)
        throw new NotYet(`Cannot ${action} ${label} yet: ${error.message}`, error.nextDelayMs);
      throw fromKubernetesError(`${action} ${label}`, error) ?? error;
    }
  }
}

async function removeWhenFinished(api: KubernetesObjectClient, ref: ObjectRef): Promise<void> {
  if (await isRunningToCompletion(api, ref))
    throw new NotYet('it is still running; to stop it, delete it with kubectl', 1_000);
  if (!(await api.remove(ref))) throw new NotYet('it is still terminating', 1_000);
}

/** True for a Job or a Pod whose containers have started and not ended. */
export const isRunningToCompletion = async (api: KubernetesObjectClient, ref: ObjectRef): Promise<boolean> =>
  runsToCompletion(ref) &&
  (await podsOf(api, ref)).some(
    ({ spec, status }) => status?.phase === 'Running' && spec?.restartPolicy !== 'Always',
  );

/** The pods of a Job, or the Pod itself, newest first. */
async function podsOf(api: KubernetesObjectClient, ref: ObjectRef): Promise<V1Pod[]> {
  const live = (await undefinedIf404(api.read(ref))) as V1Pod | undefined;
  if (live === undefined || ref.kind === 'Pod') return live ? [live] : [];
  const selector = `batch.kubernetes.io/controller-uid=${live.metadata?.uid}`;
  const pods = (await api.list(
    { apiVersion: 'v1', kind: 'Pod', namespace: ref.namespace },
    selector,
  )) as V1Pod[];
  const timeOf = ({ metadata }: V1Pod): number => new Date(metadata?.creationTimestamp ?? 0).getTime();
  return pods.toSorted((a, b) => timeOf(b) - timeOf(a));
}

/**
 * Returns a reason for each object that is not ready.
 *
 * @param lastExits by label. The caller keeps it between calls, because a Job that fails can delete its pods.
 * @throws {ZonewrightError} `GateFailed` with the end of its log, if a Job or a Pod has failed
 */
export async function unreadyObjects(
  access: KubernetesAccess,
  objects: readonly InstalledObject[],
  lastExits: Record<string, string> = {},
): Promise<string[]> {
  const signal = Context.current().cancellationSignal;
  const api = createKubernetesObjectClient(access, signal);
  const { core } = connectKubernetes(access, signal);
  const check = async ({ object, label, namespace }: InstalledObject): Promise<string[]> => {
    const ref = objectRefOf(object, namespace);
    const live = await undefinedIf404(api.read(ref));
    const because = notReadyReason(object, live);
    if (because === undefined) return [];
    const [pod] = runsToCompletion(object) ? await podsOf(api, ref) : [];
    const status = pod && (await statusWithLastOutput(core, { ...podNameOf(pod), status: pod.status ?? {} }));
    const exit = status && lastExitText(status);
    if (exit !== undefined) lastExits[label] = exit;
    const failure = jobFailureReason(object, live);
    const log = lastExits[label] === undefined ? '' : `; ${lastExits[label]}`;
    if (failure !== undefined)
      throw new ZonewrightError('GateFailed', `${label} has failed: ${failure}${log}`);
    return [`${label}: ${status?.phase === 'Pending' ? whyPodIsNotReady(status) : because}`];
  };
  return (await pMap(objects, check, { concurrency: 8 })).flat();
}
