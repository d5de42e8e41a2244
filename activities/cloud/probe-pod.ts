import type { V1Pod } from '@kubernetes/client-node';
import { NotYet } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/reasons/failure.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';

export interface ProbePod {
  /** Name of the pod; a repeat takes up the same. */
  readonly name: string;
  /** An image with busybox; the one that the zone image carries without it. */
  readonly image?: string;
  /** Where it shall run; anywhere without it. */
  readonly node?: string;
}

const IMAGE = 'zonewright.dev/busybox:1';
const DELAY_MS = 1_000;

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
export const probePod = ({ name, image = IMAGE, node }: ProbePod, nonce: string, port: number): V1Pod => ({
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
export async function askPod(pod: V1Pod, port: number, path: string, signal: AbortSignal): Promise<string> {
  const url = `http://${pod.status?.podIP}:${port}/${path}`;
  try {
    const answer = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) });
    if (answer.ok) return await answer.text();
    throw new Error(`it answers ${answer.status}`);
  } catch (error) {
    signal.throwIfAborted();
    throw new NotYet(`waiting for an answer at ${url}: ${reasonOf(error)}`, DELAY_MS);
  }
}
