/** Changes the restored objects that describe another control-plane node than this one. Each change can be repeated. */
import { withNewAddress, type BlankMachine } from '../../domain/kubeadm/blank-machine.ts';
import type { RestoreJournal } from '../../domain/kubeadm/cluster-restore.ts';
import { unless, type Api } from './api.ts';

export const needsAdoption = ({ blank, nodeSettings }: RestoreJournal): boolean =>
  blank !== undefined || nodeSettings !== undefined;

export async function adoptNode(api: Api, journal: RestoreJournal): Promise<void> {
  const { blank, replacedNodes } = journal;
  if (blank && blank.server !== blank.formerServer) await moveApiAddress(api, blank);
  await markAsControlPlane(api, journal);
  for (const name of replacedNodes) {
    const node = await api.core.readNode({ name }).catch(unless(404));
    // A machine of that name can have joined before the check is repeated.
    if (Number(node?.metadata?.creationTimestamp) > Date.parse(journal.record.startedAt)) continue;
    await api.core.deleteNode({ name }).catch(unless(404));
    // Kubernetes would take a minute to replace them, and CoreDNS is often among them.
    const { items } = await api.core.listPodForAllNamespaces({ fieldSelector: `spec.nodeName=${name}` });
    for (const { metadata: { name: pod = '', namespace = '' } = {} } of items)
      await api.core.deleteNamespacedPod({ name: pod, namespace, gracePeriodSeconds: 0 }).catch(unless(404));
  }
}

const WITH_API_ADDRESS = [
  { namespace: 'kube-system', name: 'kube-proxy', key: 'kubeconfig.conf' },
  { namespace: 'kube-system', name: 'kubeadm-config', key: 'ClusterConfiguration' },
  { namespace: 'kube-public', name: 'cluster-info', key: 'kubeconfig' },
] as const;

async function moveApiAddress({ core }: Api, blank: BlankMachine): Promise<void> {
  for (const { key, ...ref } of WITH_API_ADDRESS) {
    const text = (await core.readNamespacedConfigMap(ref).catch(unless(404)))?.data?.[key];
    if (text !== undefined)
      await core.patchNamespacedConfigMap({ ...ref, body: { data: { [key]: withNewAddress(text, blank) } } });
  }
  // Each of them keeps running until its kubelet has the new address. Its replacement then reads that address.
  await core.deleteCollectionNamespacedPod({ namespace: 'kube-system', labelSelector: 'k8s-app=kube-proxy' });
}

async function markAsControlPlane(
  { core }: Api,
  { member: { name }, nodeSettings }: RestoreJournal,
): Promise<void> {
  if (nodeSettings === undefined) return;
  const { labels, annotations, taints } = nodeSettings;
  // It throws until the kubelet has registered the node.
  const { metadata, spec } = await core.readNode({ name });
  const others = (spec?.taints ?? []).filter(({ key }) => !taints.some((one) => one.key === key));
  await core.patchNode({
    name,
    body: {
      metadata: { resourceVersion: metadata?.resourceVersion, labels, annotations },
      spec: { taints: [...others, ...taints] },
    },
  });
}
