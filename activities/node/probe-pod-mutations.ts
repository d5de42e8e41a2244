import { createHash } from 'node:crypto';
import type { CoreV1Api, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { buildProbePod, deleteProbePod } from './probe-pod.ts';

export interface ProbePodCheck extends ProbePod {
  readonly namespace?: string;
  /** Additional DNS names that the pod must be able to resolve, e.g. public ones. */
  readonly names?: readonly string[];
  /** Skips the check if an admission webhook does not answer. Its own pod may be waiting for this node. */
  readonly unlessWebhookIsDown?: true;
}

export interface ProbePodResult {
  readonly pod: string;
  readonly node: string;
  readonly address: string;
  /** Set if no pod has run. */
  readonly skippedBecause?: string;
}

const PORT = 8080;
const DELAY_MS = 1_000;
/** The DNS name that the probe pod always resolves, because every cluster has this Service. */
const API = 'kubernetes.default.svc.cluster.local';

export const probePodMutations = (access: KubernetesAccess, port = PORT) => ({
  /**
   * Tests the pod network and cluster DNS: starts a pod that serves a nonce, fetches the nonce, and has the pod resolve
   * some names. Retries reuse the pod, which runs until `pod.remove` or for at most an hour.
   */
  'pod.answers': asActivity('check the probe pod', async (check: ProbePodCheck): Promise<ProbePodResult> => {
    const signal = Context.current().cancellationSignal;
    const { core } = connectKubernetes(access, signal);
    const namespace = check.namespace ?? 'default';
    const nonce = nonceOf(check.name);
    let pod: V1Pod;
    try {
      pod = await runningPod(core, check, namespace, nonce, port);
    } catch (error) {
      const [skippedBecause] = /failed calling webhook "[^"]+"/.exec(reasonOf(error)) ?? [];
      if (check.unlessWebhookIsDown && skippedBecause)
        return { pod: check.name, node: '', address: '', skippedBecause };
      throw error;
    }
    const answer = await fetchFromPod(pod, port, '', signal);
    if (answer.trim() !== nonce) {
      throw new ZonewrightError(
        'GateFailed',
        `Pod "${check.name}" at ${pod.status?.podIP} did not return the expected nonce`,
        { details: { answer: answer.slice(0, 200) } },
      );
    }
    for (const name of [API, ...(check.names ?? [])]) await mustResolve(pod, port, name, signal);
    return { pod: check.name, node: pod.spec?.nodeName ?? '', address: pod.status?.podIP ?? '' };
  }),

  /** Deletes the probe pod that `pod.answers` started. */
  'pod.remove': asActivity(
    'delete the probe pod',
    async ({ name, namespace = 'default' }: Omit<ProbePodCheck, 'image'>) => {
      const { core } = connectKubernetes(access, Context.current().cancellationSignal);
      await deleteProbePod(core, { name, namespace });
    },
  ),
});

async function mustResolve(pod: V1Pod, port: number, name: string, signal: AbortSignal): Promise<void> {
  const output = await fetchFromPod(pod, port, `cgi-bin/resolve?${name}.`, signal);
  if (/^Name:.*\nAddress: /m.test(output)) return;
  const because = output.trim().split('\n').at(-1) ?? '';
  throw new NotYet(`waiting for pod "${pod.metadata?.name}" to resolve ${name}: ${because}`, DELAY_MS);
}

/** Derives the value that the probe pod serves. It is the same in every attempt, so a retry can reuse the pod. */
function nonceOf(name: string): string {
  const { workflowExecution, activityId } = Context.current().info;
  return createHash('sha256')
    .update(JSON.stringify([workflowExecution, activityId, name]))
    .digest('hex');
}

async function runningPod(
  core: CoreV1Api,
  check: ProbePodCheck,
  namespace: string,
  nonce: string,
  port: number,
): Promise<V1Pod> {
  const { name } = check;
  const pod = await undefinedIf404(core.readNamespacedPod({ name, namespace }));
  if (!pod) {
    await core.createNamespacedPod({ namespace, body: probePod(check, nonce, port) });
    throw new NotYet(`waiting for pod "${name}" to be scheduled`, DELAY_MS);
  }
  // A pod left over from an earlier check serves a different nonce.
  const isOther = pod.metadata?.annotations?.['zonewright.dev/nonce'] !== nonce;
  if (isOther || pod.metadata?.deletionTimestamp) {
    await deleteProbePod(core, { name, namespace });
    throw new NotYet(`waiting until an earlier pod "${name}" is gone`, DELAY_MS);
  }
  const { status = {} } = pod;
  if (status.phase === 'Running' && status.podIP) return pod;
  const because = await whyPodIsDown(core, {
    name: pod.metadata?.name ?? '',
    namespace,
    uid: pod.metadata?.uid ?? '',
    status,
  });
  if (status.phase === 'Failed' || (check.node === undefined && (await isOnLostNode(core, pod)))) {
    await deleteProbePod(core, { name, namespace });
    throw new NotYet(`pod "${name}" failed and is being recreated: ${because}`, DELAY_MS);
  }
  throw new NotYet(`waiting for pod "${name}" to run: ${because}`, DELAY_MS);
}

async function isOnLostNode(core: CoreV1Api, { spec }: V1Pod): Promise<boolean> {
  const node = spec?.nodeName ? await undefinedIf404(core.readNode({ name: spec.nodeName })) : undefined;
  return node !== undefined && nodeNotReadyReason(node) !== undefined;
}

export interface ProbePod {
  /** Name of the pod. Retries reuse a pod with this name. */
  readonly name: string;
  /** A container image with busybox. Default: the one preloaded in the zone image. */
  readonly image?: string;
  /** Node to run on. Default: any node. */
  readonly node?: string;
}

const IMAGE = 'zonewright.dev/busybox:1';

const serve = (port: number): string => String.raw`
mkdir -p /tmp/www/cgi-bin
cd /tmp/www
echo "$NONCE" >index.html
cat >cgi-bin/resolve <<'END'
#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n'
nslookup -type=a -timeout=2 -retry=10 "$QUERY_STRING" 2>&1
END
chmod 755 cgi-bin/resolve
# As the first process httpd would ignore SIGTERM, and a machine that halts would wait for it.
trap 'exit 0' TERM
httpd -f -p ${port} -h /tmp/www &
wait $!`;

/** Builds a pod that serves the nonce at `/`, and the output of nslookup at `cgi-bin/resolve?<name>`. */
const probePod = ({ name, image = IMAGE, node }: ProbePod, nonce: string, port: number): V1Pod =>
  buildProbePod({
    metadata: { name, annotations: { 'zonewright.dev/nonce': nonce } },
    node,
    spec: { activeDeadlineSeconds: 3_600 },
    container: {
      name: 'answer',
      image,
      command: ['sh', '-ec', serve(port)],
      env: [{ name: 'NONCE', value: nonce }],
    },
  });

/** @throws {NotYet} until the pod responds */
async function fetchFromPod(pod: V1Pod, port: number, path: string, signal: AbortSignal): Promise<string> {
  const url = `http://${pod.status?.podIP}:${port}/${path}`;
  try {
    const answer = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) });
    if (answer.ok) return await answer.text();
    throw new Error(`it returned HTTP ${answer.status}`);
  } catch (error) {
    signal.throwIfAborted();
    throw new NotYet(`waiting for a response from ${url}: ${reasonOf(error)}`, DELAY_MS);
  }
}
