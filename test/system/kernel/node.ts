/** Observes the virtual machine from outside: its phase reports, its certificates and its Kubernetes Node. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { probePodMutations } from '../../../activities/node/probe-pod-mutations.ts';
import {
  zoneStoreKeysOfMachine,
  joinPhaseReportSchema,
  type JoinPhaseReport,
} from '../../../domain/machine-config.ts';
import { inActivity } from '../../activities/run-handler.ts';
import type { Director } from '../../agents/director-fixture.ts';
import { nodeFacts, profileIds, signRequests } from '../../agents/machine-fixture.ts';
import { until } from '../../waiting.ts';
import { DIRECTOR, USER_ID, WORKER, INTERNET_HOST, type SimulatedVpc } from './simulated-vpc.ts';

export const NODE = 'i-0123456789abcdef0.worker.zone.local';
const ADMIN = '/etc/kubernetes/bootstrap.kubeconfig';

export type ZoneNode = ReturnType<typeof observeNode>;

/** @param podTimeoutSeconds how long to wait for a pod */
export function observeNode({ store }: SimulatedVpc, director: Director, podTimeoutSeconds: number) {
  const keys = zoneStoreKeysOfMachine(USER_ID);
  const pki = (file: string): string => director.at(`/etc/kubernetes/pki/${file}`);

  const report = async (): Promise<JoinPhaseReport> =>
    joinPhaseReportSchema.parse(JSON.parse(await store.get(keys.phase)));

  /** Signs the machine's CSRs as the PKI worker does. Fails unless the machine is waiting for certificates. */
  async function sign(lifetimeDays?: number): Promise<void> {
    assert.equal((await report()).phase, 'certificates');
    const requests = await Promise.all(
      [...profileIds('worker'), 'network-policy'].map(
        async (id) => [id, await store.get(keys.request(id))] as const,
      ),
    );
    const facts = nodeFacts(WORKER);
    const now = new Date();
    const signed = signRequests(new Map(requests), director.authorities, 'worker', facts, now, lifetimeDays);
    await store.put(keys.certificates, JSON.stringify(signed));
  }

  function kubectl(...args: string[]): string {
    const { status, text } = director.kubectlAs(ADMIN, ...args);
    assert.equal(status, 0, text);
    return text.trim();
  }

  /** Checks that a pod on the node responds over the pod network, resolves names and reaches the internet. */
  async function serves(name: string): Promise<void> {
    const mutations = probePodMutations({
      server: `https://${DIRECTOR}:6443`,
      caFile: pki('ca.crt'),
      certFile: pki('bootstrap-admin.crt'),
      keyFile: pki('bootstrap-admin.key'),
    });
    const check = { name, node: NODE, names: ['www.example.com'] };
    const answered = await until('a pod to answer', podTimeoutSeconds, () =>
      inActivity(() => mutations['pod.answers'](check)),
    );
    assert.match(answered.address, /^10\.64\.3\./);
    // This process is the simulated internet, so the call must not block. BusyBox's wget crashes on its own timeout option.
    const request = ['timeout', '30', 'wget', '-q', '-O', '-', `http://${INTERNET_HOST}/`];
    const exec = ['--kubeconfig', director.at(ADMIN), 'exec', name, '--', ...request];
    const { stdout } = await promisify(execFile)(director.tools['kubectl'] ?? '', exec);
    assert.equal(stdout.trim(), WORKER, "outbound traffic has the node's address");
  }

  /** Whether a pod gets a response from a URL. False if its packets are dropped. */
  async function reaches(pod: string, url: string): Promise<boolean> {
    const script = `exec 2>/dev/null; timeout 15 wget -qO /dev/null ${url}; echo $?`;
    const exec = ['--kubeconfig', director.at(ADMIN), 'exec', pod, '--', 'sh', '-c', script];
    const { stdout } = await promisify(execFile)(director.tools['kubectl'] ?? '', exec);
    assert.match(stdout.trim(), /^(0|143)$/, `wget ${url}`);
    return stdout.trim() === '0';
  }

  /** Runs a shell script in a pod that has the node's root at `/host`, and returns what it printed. */
  async function inspect(name: string, script: string): Promise<string> {
    const container = {
      name,
      image: 'zonewright.dev/busybox:1',
      command: ['sh', '-ec', script],
      volumeMounts: [{ name: 'host', mountPath: '/host' }],
    };
    const spec = {
      nodeName: NODE,
      automountServiceAccountToken: false,
      containers: [container],
      volumes: [{ name: 'host', hostPath: { path: '/' } }],
    };
    kubectl(
      'run',
      name,
      `--image=${container.image}`,
      '--restart=Never',
      `--overrides=${JSON.stringify({ spec })}`,
    );
    const phase = (): string => kubectl('get', 'pod', name, '-o', 'jsonpath={.status.phase}');
    await until(`pod ${name} to end`, podTimeoutSeconds, async () => /Succeeded|Failed/.test(phase()), 2000);
    return kubectl('logs', name);
  }

  /** Returns the serial number of the kubelet's serving certificate. */
  async function certificate(): Promise<string> {
    const socket = connect({ host: WORKER, port: 10_250, rejectUnauthorized: false });
    try {
      await once(socket, 'secureConnect');
      return socket.getPeerCertificate().serialNumber;
    } finally {
      socket.destroy();
    }
  }

  const isReady = (): boolean =>
    kubectl('get', 'node', NODE, '-o', 'jsonpath={.status.conditions[?(@.type=="Ready")].status}') === 'True';

  return { certificate, inspect, isReady, kubectl, reaches, report, serves, sign };
}
