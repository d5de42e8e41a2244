/**
 * Tests a node's network with two pods. The pod on the node calls a pod on another node, which calls it back, and then it
 * connects to a Service. The result is the pod's exit code, so the user's computer needs no way into the cluster's network.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod } from '@kubernetes/client-node';
import { NotYet } from '../../domain/errors.ts';
import type { NodeFacts } from '../../domain/node-roll/evidence.ts';
import type { RollRecord } from '../../domain/node-roll/record.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  kubernetesErrorReason,
  httpStatusOfKubernetesError,
  undefinedIf404,
} from '../cloud/kubernetes/errors.ts';
import { podNameOf, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { whyDown } from '../service/stop-surge-pods.ts';
import { buildProbePod, deleteProbePod } from '../node/probe-pod.ts';
import { listNodeFacts } from './nodes.ts';

const ROLL_LABEL = 'zonewright.dev/node-roll';
/** How long each pod may take. A slower pull of the image goes on, and serves the next attempt. */
const POD_MS = 30_000;
const POLL_MS = 200;

const URL_OF = `url() { case $1 in *:*) echo "http://[$1]:8080" ;; *) echo "http://$1:8080" ;; esac; }`;

const PEER = String.raw`
mkdir /tmp/cgi-bin
cat >/tmp/cgi-bin/call-back <<'END'
#!/bin/sh
${URL_OF}
printf 'Content-Type: text/plain\r\n\r\n'
timeout 2 wget -Y off -qO- "$(url "$(echo "$QUERY_STRING" | tr -cd '0-9a-f.:')")/zonewright-probe" 2>/dev/null
END
chmod 755 /tmp/cgi-bin/call-back
trap 'exit 0' TERM
httpd -f -p 8080 -h /tmp &
wait $!`;

const CLIENT = String.raw`
${URL_OF}
echo "$HOSTNAME" >/tmp/zonewright-probe
httpd -p 8080 -h /tmp
for try in 1 2 3; do
  if ! answer=$(timeout 4 wget -Y off -qO- "$(url "$PEER")/cgi-bin/call-back?$OWN"); then why="cannot reach a pod on $PEER_NODE"
  elif [ "$answer" != "$HOSTNAME" ]; then why="cannot be reached from a pod on $PEER_NODE"
  elif ! nc -w 2 "$KUBERNETES_SERVICE_HOST" "$KUBERNETES_SERVICE_PORT" </dev/null; then why='cannot connect to the Service "kubernetes"'
  else exit 0; fi
  sleep 1
done
echo "$why" >/dev/termination-log
exit 1`;

const AMOUNTS = { cpu: '100m', memory: '32Mi' };

/** It meets the pod security level `restricted`. */
const probePod = (
  image: string,
  node: string,
  script: string,
  variables: Record<string, string> = {},
): V1Pod =>
  buildProbePod({
    metadata: {
      generateName: 'zonewright-probe-',
      labels: { [ROLL_LABEL]: 'probe', 'sidecar.istio.io/inject': 'false' },
      annotations: { 'linkerd.io/inject': 'disabled' },
    },
    node,
    spec: {
      activeDeadlineSeconds: 600,
      enableServiceLinks: false,
      securityContext: { runAsNonRoot: true, runAsUser: 65_534, seccompProfile: { type: 'RuntimeDefault' } },
      volumes: [{ name: 'tmp', emptyDir: {} }],
    },
    container: {
      name: 'probe',
      image,
      // Kubernetes expands `$(…)` in a command, unless the dollar sign is doubled.
      command: ['sh', '-c', script.replaceAll('$(', () => '$$(')],
      env: [
        { name: 'OWN', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
        ...Object.entries(variables).map(([name, value]) => ({ name, value })),
      ],
      // A full node admits a pod that requests next to nothing, and a quota may demand both fields.
      resources: { requests: { cpu: '1m', memory: '4Mi' }, limits: AMOUNTS },
      securityContext: {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ['ALL'] },
      },
      volumeMounts: [{ name: 'tmp', mountPath: '/tmp' }],
    },
  });

/**
 * @param attempt each attempt takes another peer, so that one broken peer fails no node
 * @throws {NotYet} with the cause
 */
export async function probeNetwork(
  access: KubernetesAccess,
  record: RollRecord,
  node: string,
  attempt: number,
  signal: AbortSignal,
): Promise<void> {
  const { image, namespace } = record.probe;
  const peers = peersOf(node, await listNodeFacts(access, signal), record);
  const peerNode = peers[attempt % peers.length]?.name;
  if (peerNode === undefined) throw new NotYet('no other node is ready to exchange traffic with it', 2_000);
  const cluster = connectKubernetes(access, signal);
  const created = [] as V1Pod[];
  const start = async (body: V1Pod, isDone: (pod: V1Pod) => boolean): Promise<V1Pod> => {
    const pod = await cluster.core.createNamespacedPod({ namespace, body }).catch(asCause);
    created.push(pod);
    return waitForPod(cluster, pod, isDone, signal);
  };
  try {
    const peer = await start(
      probePod(image, peerNode, PEER),
      ({ status }) => status?.phase === 'Running' && !!status.podIP,
    );
    const variables = { PEER: peer.status?.podIP ?? '', PEER_NODE: peerNode };
    await start(probePod(image, node, CLIENT, variables), (pod) => endOf(pod)?.exitCode === 0);
  } finally {
    if (!signal.aborted)
      await Promise.all(created.map((pod) => deleteProbePod(cluster.core, podNameOf(pod))));
  }
}

function asCause(error: unknown): never {
  if (![400, 403, 404, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
  throw new NotYet(`the probe pod is refused: ${truncate(kubernetesErrorReason(error), 400)}`, 2_000);
}

/** The only node of a cluster is its own peer. */
function peersOf(node: string, all: readonly NodeFacts[], { active }: RollRecord): NodeFacts[] {
  const others = all.filter(({ name, labels }) => name !== node && labels['kubernetes.io/os'] !== 'windows');
  if (others.length === 0) return all.filter(({ name }) => name === node);
  const ready = others.filter(({ notReady }) => notReady === undefined);
  const idle = ready.filter(
    ({ name, isCordoned }) => !isCordoned && !active.some((one) => one.name === name),
  );
  return (idle.length > 0 ? idle : ready).toSorted(
    (a, b) => Number(a.isControlPlane) - Number(b.isControlPlane),
  );
}

const endOf = ({ status }: V1Pod) =>
  status?.containerStatuses?.find(({ name }) => name === 'probe')?.state?.terminated;

async function waitForPod(
  cluster: KubernetesApis,
  created: V1Pod,
  isDone: (pod: V1Pod) => boolean,
  signal: AbortSignal,
): Promise<V1Pod> {
  const subject = `the probe pod on ${created.spec?.nodeName}`;
  for (const end = performance.now() + POD_MS; ; await sleep(POLL_MS, undefined, { signal })) {
    const pod = await undefinedIf404(cluster.core.readNamespacedPod(podNameOf(created)));
    if (pod === undefined) throw new NotYet(`${subject} was deleted`, 1_000);
    if (isDone(pod)) return pod;
    const { exitCode, message = '' } = endOf(pod) ?? {};
    if (message.startsWith('cannot ')) throw new NotYet(`${subject} ${truncate(message.trim(), 300)}`, 1_000);
    if (exitCode !== undefined || pod.status?.phase === 'Failed' || performance.now() > end)
      throw new NotYet(`${subject} does not run: ${await whyDown(cluster, pod)}`, 1_000);
  }
}

/** Deletes the probe pods that a stopped roll has left. */
export async function deleteProbePods(cluster: KubernetesApis, namespace: string): Promise<void> {
  const { items } = await cluster.core.listNamespacedPod({ namespace, labelSelector: ROLL_LABEL });
  await Promise.all(items.map((pod) => deleteProbePod(cluster.core, podNameOf(pod))));
}
