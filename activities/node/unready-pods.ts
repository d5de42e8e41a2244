import type { V1Pod } from '@kubernetes/client-node';
import { whyPodIsNotReady } from '../../domain/failures/pod.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { listEvents, podNameOf, type KubernetesApis } from '../cloud/kubernetes/pods.ts';

/** Explains why another team's pod does not serve. It leaves out what the pod has printed, which can hold a secret. */
export async function whyNotReady({ core }: KubernetesApis, pod: V1Pod | undefined): Promise<string> {
  if (pod === undefined) return 'Kubernetes has not created the pod';
  const { namespace, uid } = podNameOf(pod);
  const status = structuredClone(pod.status ?? {});
  for (const { state, lastState } of [
    ...(status.initContainerStatuses ?? []),
    ...(status.containerStatuses ?? []),
  ])
    for (const ended of [state?.terminated, lastState?.terminated]) delete ended?.message;
  const events = await listEvents(core, namespace, `involvedObject.uid=${uid}`);
  // These quote the output of a probe or a hook.
  for (const event of events)
    if (/^(Unhealthy|ProbeWarning|Failed\w+Hook)$/.test(event.reason ?? ''))
      event.message = event.message?.replace(/[:(].*/s, '') ?? '';
  return truncate(whyPodIsNotReady(status, events), 160);
}
