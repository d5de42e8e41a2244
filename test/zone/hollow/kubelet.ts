/** A kubelet that runs no containers. It registers its Node, renews its Lease, and reports its pods as Ready. */
import type { V1Pod } from '@kubernetes/client-node';
import { once } from 'node:events';
import { connect, type ClientHttp2Session } from 'node:http2';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { JOINING_TAINT } from '../../../domain/resources/node-admission.ts';
import { LOCAL_API_SERVER_URL } from '../../../domain/zone/layout/machine-config.ts';

export interface HollowNode {
  readonly name: string;
  readonly instanceId: string;
  readonly privateIp: string;
  /** Shared by all pods of the node. */
  readonly podIp: string;
  readonly taints: readonly object[];
  readonly tls: Readonly<Record<'ca' | 'cert' | 'key', string>>;
}

/** The kubelet's default Lease renewal interval. */
const RENEW_MS = 10_000;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const CAPACITY = { cpu: '2', memory: '4Gi', pods: '110' };

const microTime = (): string => new Date().toISOString().replace('Z', '000Z');

export class HollowKubelet {
  /** The `NONCE` variable of the latest probe pod, which the node serves on its behalf. */
  nonce = '';
  readonly #node: HollowNode;

  constructor(node: HollowNode) {
    this.#node = node;
  }

  /** Runs until `signal` aborts, and reconnects after any failure. */
  async run(signal: AbortSignal): Promise<void> {
    for (let isRegistered = false; !signal.aborted; await sleep(2_000 + Math.random() * 8_000)) {
      const api = connect(LOCAL_API_SERVER_URL, this.#node.tls).on('error', () => undefined);
      const end = () => api.destroy();
      signal.addEventListener('abort', end);
      try {
        if (!isRegistered) await this.#register(api);
        isRegistered = true;
        await Promise.race([this.#beAlive(api), this.#keepPods(api)]);
      } catch (error) {
        if (error instanceof Refused) console.error(`${this.#node.name}: ${error.message}`);
      } finally {
        signal.removeEventListener('abort', end);
        end();
      }
    }
  }

  async #register(api: ClientHttp2Session): Promise<void> {
    const { name, instanceId, privateIp: address, taints } = this.#node;
    await send(api, 'POST', '/api/v1/nodes', {
      metadata: { name, labels: { 'kubernetes.io/hostname': name, 'kubernetes.io/os': 'linux' } },
      spec: {
        providerID: `aws:///hollow/${instanceId}`,
        taints: [{ key: JOINING_TAINT, effect: 'NoSchedule' }, ...taints],
      },
      status: { capacity: CAPACITY, allocatable: CAPACITY, addresses: [{ type: 'InternalIP', address }] },
    });
    await send(api, 'POST', LEASES, {
      metadata: { name },
      spec: { holderIdentity: name, leaseDurationSeconds: 40, renewTime: microTime() },
    });
  }

  async #beAlive(api: ClientHttp2Session): Promise<never> {
    const { name } = this.#node;
    for (let round = 0; ; round++) {
      const conditions = [
        { type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: new Date() },
      ];
      if (round % 30 === 0)
        await send(api, 'PATCH', `/api/v1/nodes/${name}/status`, { status: { conditions } });
      await send(api, 'PATCH', `${LEASES}/${name}`, { spec: { renewTime: microTime() } });
      await sleep(RENEW_MS);
    }
  }

  async #keepPods(api: ClientHttp2Session): Promise<void> {
    const input = api.request({
      ':path': `/api/v1/pods?watch=1&fieldSelector=spec.nodeName=${this.#node.name}`,
    });
    for await (const line of createInterface({ input: input.on('error', () => undefined) })) {
      const { type, object } = JSON.parse(line) as { type: string; object: V1Pod };
      if (type === 'ADDED' || type === 'MODIFIED') await this.#keep(api, object);
    }
  }

  async #keep(api: ClientHttp2Session, { metadata = {}, spec, status }: V1Pod): Promise<void> {
    const path = `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;
    if (metadata.deletionTimestamp) return send(api, 'DELETE', `${path}?gracePeriodSeconds=0`);
    this.nonce = spec?.containers[0]?.env?.find(({ name }) => name === 'NONCE')?.value ?? this.nonce;
    if (status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True')) return;
    const conditions = ['ContainersReady', 'Ready'].map((type) => ({ type, status: 'True' }));
    await send(api, 'PATCH', `${path}/status`, {
      status: { phase: 'Running', podIP: this.#node.podIp, conditions },
    });
  }
}

class Refused extends Error {}

/** Sends an API request. Ignores 409 for a POST and 404 for other methods. */
async function send(api: ClientHttp2Session, method: string, path: string, body?: object): Promise<void> {
  const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
  const request = api
    .request({ ':method': method, ':path': path, 'content-type': type })
    .on('error', () => undefined);
  if (body) request.end(JSON.stringify(body));
  const [{ ':status': status }] = await once(request, 'response', { signal: AbortSignal.timeout(20_000) });
  const responseText = await text(request);
  if (status === 429) throw new Error('the API server is busy');
  if (status >= 300 && status !== (method === 'POST' ? 409 : 404))
    throw new Refused(`Cannot ${method} "${path}": ${responseText}`);
}
