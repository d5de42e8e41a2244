import { createHash } from 'node:crypto';
import type { CoreV1Api, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { kubernetesStatus, orNoObject } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';

export interface PodCheck extends ProbePod {
  readonly namespace?: string;
  /** What it must find beside the cluster's own names, e.g. in the world's DNS. */
  readonly names?: readonly string[];
}

const PORT = 8080;
const DELAY_MS = 1_000;
/** Every cluster has this service. */
const API = 'kubernetes.default.svc.cluster.local';

export const podMutations = (access: KubernetesAccess, port = PORT) => ({
  /**
   * Starts a pod that serves a nonce, asks it over the pod network from here, and compares; then has it look up names.
   * The pod stays, so that a repeat asks the same one, until `pod.remove` or an hour later.
   */
  'pod.answers': asActivity('ask a pod', async (check: PodCheck) => {
    const signal = Context.current().cancellationSignal;
    const { core } = connectKubernetes(access, signal);
    const namespace = check.namespace ?? 'default';
    const nonce = nonceOf(check.name);
    const pod = await runningPod(core, check, namespace, nonce, port);
    const answer = await askPod(pod, port, '', signal);
    if (answer.trim() !== nonce) {
      throw new ZonewrightError(
        'GateFailed',
        `Pod "${check.name}" at ${pod.status?.podIP} answered something else than it was given`,
        { details: { answer: answer.slice(0, 200) } },
      );
    }
    for (const name of [API, ...(check.names ?? [])]) await mustResolve(pod, port, name, signal);
    return { pod: check.name, node: pod.spec?.nodeName ?? '', address: pod.status?.podIP ?? '' };
  }),

  /** Removes the pod of `pod.answers`. */
  'pod.remove': asActivity(
    'remove a pod',
    async ({ name, namespace = 'default' }: Omit<PodCheck, 'image'>) => {
      const { core } = connectKubernetes(access, Context.current().cancellationSignal);
      await remove(core, name, namespace);
    },
  ),
});

async function mustResolve(pod: V1Pod, port: number, name: string, signal: AbortSignal): Promise<void> {
  const said = await askPod(pod, port, `cgi-bin/resolve?${name}.`, signal);
  if (/^Name:.*\nAddress: /m.test(said)) return;
  const because = said.trim().split('\n').at(-1) ?? '';
  throw new NotYet(`waiting for pod "${pod.metadata?.name}" to resolve ${name}: ${because}`, DELAY_MS);
}

/** The same in every attempt, so that a later one can ask the pod that an earlier one started. */
function nonceOf(name: string): string {
  const { workflowExecution, activityId } = Context.current().info;
  return createHash('sha256')
    .update(JSON.stringify([workflowExecution, activityId, name]))
    .digest('hex');
}

async function runningPod(
  core: CoreV1Api,
  check: PodCheck,
  namespace: string,
  nonce: string,
  port: number,
): Promise<V1Pod> {
  const { name } = check;
  const pod = await orNoObject(core.readNamespacedPod({ name, namespace }));
  if (!pod) {
    await core.createNamespacedPod({ namespace, body: probePod(check, nonce, port) });
    throw new NotYet(`waiting for pod "${name}" to be scheduled`, DELAY_MS);
  }
  // Of an earlier check that was not cleaned up: it serves another nonce.
  const isOther = pod.metadata?.annotations?.['zonewright.dev/nonce'] !== nonce;
  if (isOther || pod.metadata?.deletionTimestamp) {
    await remove(core, name, namespace);
    throw new NotYet(`waiting until an earlier pod "${name}" is gone`, DELAY_MS);
  }
  const { status = {} } = pod;
  if (status.phase === 'Running' && status.podIP) return pod;
  const because = await whyPodIsDown(core, { namespace, uid: pod.metadata?.uid ?? '', status });
  if (status.phase === 'Failed') {
    await remove(core, name, namespace);
    throw new NotYet(`pod "${name}" failed and is started again: ${because}`, DELAY_MS);
  }
  throw new NotYet(`waiting for pod "${name}" to run: ${because}`, DELAY_MS);
}

async function remove(core: CoreV1Api, name: string, namespace: string): Promise<void> {
  try {
    await core.deleteNamespacedPod({ name, namespace, gracePeriodSeconds: 0 });
  } catch (error) {
    if (kubernetesStatus(error) !== 404) throw error;
  }
}

export interface ProbePod {
  /** Name of the pod; a repeat takes up the same. */
  readonly name: string;
  /** An image with busybox; the one that the zone image carries without it. */
  readonly image?: string;
  /** Where it shall run; anywhere without it. */
  readonly node?: string;
}

const IMAGE = 'zonewright.dev/busybox:1';
const PROBE_POD_DELAY_MS = 1_000;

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

/** It serves a nonce, and answers `cgi-bin/resolve?<name>` with what its own resolver says. */
const probePod = ({ name, image = IMAGE, node }: ProbePod, nonce: string, port: number): V1Pod => ({
  metadata: { name, labels: { app: 'zonewright-check' }, annotations: { 'zonewright.dev/nonce': nonce } },
  spec: {
    restartPolicy: 'Never',
    activeDeadlineSeconds: 3_600,
    terminationGracePeriodSeconds: 0,
    automountServiceAccountToken: false,
    // A node that is asked by name may still be joining.
    ...(node === undefined
      ? {}
      : { nodeName: node, tolerations: [{ key: JOINING_TAINT, operator: 'Exists' }] }),
    containers: [
      {
        name: 'answer',
        image,
        imagePullPolicy: 'IfNotPresent',
        terminationMessagePolicy: 'FallbackToLogsOnError',
        command: ['sh', '-ec', serve(port)],
        env: [{ name: 'NONCE', value: nonce }],
      },
    ],
  },
});

/** @throws {NotYet} while it does not answer */
async function askPod(pod: V1Pod, port: number, path: string, signal: AbortSignal): Promise<string> {
  const url = `http://${pod.status?.podIP}:${port}/${path}`;
  try {
    const answer = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) });
    if (answer.ok) return await answer.text();
    throw new Error(`it answers ${answer.status}`);
  } catch (error) {
    signal.throwIfAborted();
    throw new NotYet(`waiting for an answer at ${url}: ${reasonOf(error)}`, PROBE_POD_DELAY_MS);
  }
}
