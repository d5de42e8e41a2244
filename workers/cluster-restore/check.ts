/**
 * The last check of a restore. The statuses of nodes and pods come from the backup at first, so only what has been
 * written since is evidence, and only a request proves that the cluster works.
 */
import { randomBytes } from 'node:crypto';
import type { V1Deployment, V1Pod } from '@kubernetes/client-node';
import { Agent, fetch } from 'undici';
import { listAs, summarizePod } from '../../activities/cloud/kubernetes/pods.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { RestoreJournal } from '../../domain/kubeadm/cluster-restore.ts';
import { hostInUrl } from '../../domain/kubeadm/static-pods.ts';
import { selectorMatches } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { isPodServing } from '../../domain/zone/kubernetes/pods.ts';
import { acceptsConnections } from '../../connections/tcp.ts';
import { adoptNode, needsAdoption } from './adopt-node.ts';
import {
  assertApiServerReady,
  CheckFailed,
  unless,
  waitsUntil,
  withApi,
  type Api,
  type Await,
} from './api.ts';
import { clearRestoredAlarms } from './members.ts';
import { runProgram } from './programs.ts';

const namespace = 'kube-system';
/** Its value is the restore's id, or the name of one node's probe. */
const LABEL = 'zonewright.dev/restore-check';
const PORT = 18_080;

/** Returns warnings about DNS, and about the nodes that have not reported since the restore. @throws {CheckFailed} */
export const checkCluster = (
  journal: RestoreJournal,
  deadline: number,
  signal: AbortSignal,
  report: (line: string) => void,
): Promise<string[]> =>
  withApi(signal, async (api) => {
    const wait = waitsUntil(deadline, signal, report);
    await wait('etcd', () => clearRestoredAlarms(journal));
    await wait('the API server', () => assertApiServerReady(api, signal));
    if (needsAdoption(journal))
      await wait('this node to join the restored cluster', () => adoptNode(api, journal));
    const nodes = await wait('the controllers and the kubelet', () => nodesForProbe(api, journal));
    const probe = new Probe(api, journal.member.name);
    try {
      await wait(`a new pod on ${nodes.join(' or ')} to answer through a Service`, () =>
        probe.request(nodes),
      );
    } finally {
      // The signal has ended the requests of `api`.
      await withApi(AbortSignal.timeout(10_000), (again) => probe.remove(again)).catch(() => undefined);
    }
    const ofDns = await waitForClusterDns(api, waitsUntil(Date.now() + MINUTE, signal, report));
    const ofNodes = await wait('the list of nodes', async () => {
      const live = await liveNodes(api, journal);
      const { items } = await api.core.listNode();
      const silent = items.map(({ metadata }) => metadata?.name ?? '').filter((name) => !live.includes(name));
      return silent.length === 0 ? [] : warningsOfSilentNodes(api, silent);
    });
    return [...ofDns, ...ofNodes];
  });

/** Returns a warning instead of failing, because the pods of DNS may be on nodes that the user has yet to reconnect. */
export const waitForClusterDns = ({ core }: Pick<Api, 'core'>, wait: Await): Promise<string[]> =>
  wait("the cluster's DNS", async () => {
    const service = await core.readNamespacedService({ namespace, name: 'kube-dns' }).catch(unless(404));
    const { clusterIP = '', ports = [] } = service?.spec ?? {};
    const port = ports.find(({ name }) => name === 'dns-tcp')?.port;
    if (port === undefined || (await acceptsConnections({ host: clusterIP, port }))) return [];
    throw new Error(`the Service kube-dns does not answer at ${hostInUrl(clusterIP)}:${port}`);
  }).catch((error: unknown) => (error instanceof CheckFailed ? [error.message] : Promise.reject(error)));

async function warningsOfSilentNodes({ core }: Api, silent: readonly string[]): Promise<string[]> {
  const pods = await listAs(
    (page) => core.listPodForAllNamespaces(page),
    (pod) =>
      isPodServing(summarizePod(pod))
        ? [
            {
              namespace: pod.metadata?.namespace,
              labels: pod.metadata?.labels,
              isSilent: silent.includes(pod.spec?.nodeName ?? ''),
            },
          ]
        : [],
  );
  const byNamespace = Map.groupBy(pods, (pod) => pod.namespace);
  const down = await listAs(
    (page) => core.listServiceForAllNamespaces(page),
    ({ metadata, spec }) => {
      const own = (byNamespace.get(metadata?.namespace) ?? []).filter(
        ({ labels = {} }) => spec?.selector && selectorMatches({ matchLabels: spec.selector }, labels),
      );
      return own.length > 0 && own.every(({ isSilent }) => isSilent)
        ? [`${metadata?.namespace}/${metadata?.name}`]
        : [];
    },
  );
  const ofServices = `these Services have all their pods there, and do not answer if those nodes are dead: ${down.join(', ')}. Kubernetes moves the pods after five minutes, or at once if you delete the Nodes`;
  return [
    `these nodes have not reported since the restore, whatever their status says: ${silent.join(', ')}`,
    ...(down.length > 0 ? [ofServices] : []),
  ];
}

async function renewedLeases(
  { coordination }: Api,
  folder: string,
  { record }: RestoreJournal,
): Promise<string[]> {
  const { items } = await coordination.listNamespacedLease({ namespace: folder });
  return items.flatMap(({ metadata }) =>
    BigInt(metadata?.resourceVersion ?? 0) > BigInt(record.revision) ? (metadata?.name ?? []) : [],
  );
}

const liveNodes = (api: Api, journal: RestoreJournal): Promise<string[]> =>
  renewedLeases(api, 'kube-node-lease', journal);

const PROBED_NODES = 2;

/** Prefers worker nodes. They have reported by the time that the controller manager's old lease has run out. */
async function nodesForProbe(api: Api, journal: RestoreJournal): Promise<string[]> {
  const { name } = journal.member;
  const manager = { namespace, name: 'kube-controller-manager' };
  const isElected = await api.coordination.readNamespacedLease(manager).catch(unless(404));
  if (isElected && !(await renewedLeases(api, namespace, journal)).includes(manager.name))
    throw new Error('no controller manager has become the leader');
  const live = await liveNodes(api, journal);
  if (!live.includes(name))
    throw new Error(`the kubelet of ${name} has not reached the API; see "journalctl --unit kubelet"`);
  const workers = live.filter((one) => journal.workers.includes(one));
  return workers.length > 0 ? workers.slice(0, PROBED_NODES) : [name];
}

/** Runs the cluster's own CoreDNS image, which every kubeadm cluster can pull, and asks its `health` plugin. */
class Probe {
  readonly #api: Api;
  readonly #name = `zonewright-restore-check-${randomBytes(3).toString('hex')}`;
  readonly #labels: Record<string, string>;
  readonly #ofThisNode: { readonly namespace: string; readonly labelSelector: string };
  #address: string | undefined;

  constructor(api: Api, node: string) {
    const owner = node.slice(0, 63).replace(/\W+$/, '');
    this.#api = api;
    this.#labels = { [LABEL]: owner, app: this.#name };
    this.#ofThisNode = { namespace, labelSelector: `${LABEL}=${owner}` };
  }

  /** Also removes what a killed command has left. */
  async remove({ core, apps }: Api): Promise<void> {
    await apps.deleteCollectionNamespacedDeployment(this.#ofThisNode);
    await core.deleteCollectionNamespacedService(this.#ofThisNode);
    await core.deleteCollectionNamespacedConfigMap(this.#ofThisNode);
  }

  async request(nodes: readonly string[]): Promise<void> {
    this.#address ??= await this.#create(nodes);
    // Its own agent, which uses no proxy and keeps no connection.
    const dispatcher = new Agent();
    const url = `http://${hostInUrl(this.#address)}:${PORT}/health`;
    const answer = await fetch(url, { dispatcher, signal: AbortSignal.timeout(1_000) })
      .then((response) => response.text())
      .catch(() => undefined)
      .finally(() => dispatcher.destroy());
    if (answer?.trim() !== 'OK') throw new Error(await this.#problem(url));
  }

  async #create(nodes: readonly string[]): Promise<string> {
    const { core, apps } = this.#api;
    await this.remove(this.#api);
    const metadata = { name: this.#name, labels: this.#labels };
    const data = { Corefile: `.:15353 {\n  health :${PORT}\n}\n` };
    await core.createNamespacedConfigMap({ namespace, body: { metadata, data } });
    await apps.createNamespacedDeployment({ namespace, body: await this.#deployment(nodes) });
    const spec = { selector: this.#labels, ports: [{ port: PORT }] };
    return (
      (await core.createNamespacedService({ namespace, body: { metadata, spec } })).spec?.clusterIP ?? ''
    );
  }

  async #deployment(nodes: readonly string[]): Promise<V1Deployment> {
    const name = this.#name;
    const labels = this.#labels;
    const dns = await this.#api.apps
      .readNamespacedDeployment({ namespace, name: 'coredns' })
      .catch(unless(404));
    const { containers: [own] = [], imagePullSecrets = [] } = dns?.spec?.template.spec ?? {};
    const [image = ''] = own?.image ? [own.image] : await kubeadmsCoreDnsImage();
    const container = {
      name: 'probe',
      image,
      args: ['-conf', '/etc/coredns/Corefile'],
      volumeMounts: [{ name: 'config', mountPath: '/etc/coredns' }],
      securityContext: {
        runAsUser: 65_532,
        runAsNonRoot: true,
        allowPrivilegeEscalation: false,
        seccompProfile: { type: 'RuntimeDefault' },
        // The program's file has this capability, and does not start without it.
        capabilities: { drop: ['ALL'], add: ['NET_BIND_SERVICE'] },
      },
    };
    const nodeSelectorTerms = nodes.map((node) => ({
      matchFields: [{ key: 'metadata.name', operator: 'In', values: [node] }],
    }));
    const selector = { matchLabels: labels };
    const spec = {
      containers: [container],
      imagePullSecrets,
      volumes: [{ name: 'config', configMap: { name } }],
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 1,
      tolerations: [{ operator: 'Exists' }],
      affinity: {
        nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
        podAntiAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [
            { topologyKey: 'kubernetes.io/hostname', labelSelector: selector },
          ],
        },
      },
    };
    return {
      metadata: { name, labels },
      spec: { replicas: nodes.length, selector, template: { metadata: { labels }, spec } },
    };
  }

  async #problem(url: string): Promise<string> {
    const { core, apps } = this.#api;
    const { items } = await core.listNamespacedPod({ namespace, labelSelector: `app=${this.#name}` });
    if (items.some(({ status }) => status?.containerStatuses?.[0]?.ready))
      return `the pod runs, but ${url} does not answer on this node; check kube-proxy and the pod network`;
    if (items.length > 0) return items.map(podProblem).join('; ');
    const { status } = await apps.readNamespacedDeployment({ namespace, name: this.#name });
    const failure = status?.conditions?.find(({ type }) => type === 'ReplicaFailure')?.message;
    return failure ?? 'the controller manager has not created the pod';
  }
}

const kubeadmsCoreDnsImage = async (): Promise<string[]> =>
  (
    await runProgram(
      'kubeadm',
      'config',
      'images',
      'list',
      '--kubernetes-version',
      (await runProgram('kubeadm', 'version', '--output=short')).trim(),
    )
  ).match(/^\S+\/coredns:\S+$/m) ?? [];

function podProblem({ spec, status }: V1Pod): string {
  if (spec?.nodeName === undefined)
    return `the pod has no node: ${status?.conditions?.[0]?.message ?? 'the scheduler has not acted'}`;
  const { reason = 'not started', message = '' } = status?.containerStatuses?.[0]?.state?.waiting ?? {};
  return `the pod on ${spec.nodeName} is ${reason} ${message}`.trim();
}
