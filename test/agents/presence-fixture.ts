/** Runs a node's presence agent against a discovery etcd, with one pod whose state the test dictates. */
import { EventEmitter, on, once } from 'node:events';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { MachineFiles } from '../../agents/host/files.ts';
import { runRegistrationAgent } from '../../agents/presence/presence.ts';
import { agentLivenessKey } from '../../domain/discovery/keys.ts';
import {
  DEREGISTERED_ANNOTATION,
  INSTANCE_NUMBER_LABEL,
  SERVICE_LABEL,
  SERVING_PORT_NAME,
  STATIC_ROUTING_LABEL,
} from '../../domain/discovery/values.ts';
import { nodeOf, WORKERS, type TestDiscovery, type WorkerName } from './discovery-fixture.ts';

export interface PodState {
  readonly isStatic: boolean;
  readonly isReady: boolean;
  readonly isWithdrawn?: boolean;
}

export async function startPresence(discovery: TestDiscovery, name: WorkerName) {
  const stopping = new AbortController();
  const pods = new EventEmitter();
  const events = on(pods, 'pod', { signal: stopping.signal });
  const api = {
    get: async () => ({ metadata: { resourceVersion: '1' }, items: [] }),
    patch: async () => {},
    async *watch(path) {
      if (!path.includes('/pods')) return await once(stopping.signal, 'abort');
      for await (const [object] of events) yield { type: 'MODIFIED', object };
    },
  };
  const access = await discovery.access('worker', WORKERS[name].instanceId, 'discovery-node');
  const running = runRegistrationAgent({
    node: nodeOf(name),
    api: api as never,
    bootId: 'this',
    signal: stopping.signal,
    files: new MachineFiles(discovery.folder),
    open: () => connectToDiscoveryEtcd(access, agentLivenessKey(nodeOf(name))),
    isMachineStopping: async () => false,
  });
  return {
    report: (...pod: Parameters<typeof podOf>) => pods.emit('pod', podOf(...pod)),
    stop: () => (stopping.abort(), running),
  };
}

function podOf(service: string, number: number, address: string, state: PodState): object {
  const [podIP, port] = address.split(':');
  return {
    metadata: {
      namespace: 'default',
      name: `${service}-g1-${number}`,
      uid: 'u',
      resourceVersion: '2',
      labels: {
        [SERVICE_LABEL]: service,
        [INSTANCE_NUMBER_LABEL]: String(number),
        ...(state.isStatic && { [STATIC_ROUTING_LABEL]: 'true' }),
      },
      annotations: state.isWithdrawn ? { [DEREGISTERED_ANNOTATION]: 'roll' } : {},
      ownerReferences: [{ kind: 'StatefulSet', name: `${service}-g1`, controller: true }],
    },
    spec: { containers: [{ ports: [{ name: SERVING_PORT_NAME, containerPort: Number(port) }] }] },
    status: { podIP, conditions: [{ type: 'ContainersReady', status: state.isReady ? 'True' : 'False' }] },
  };
}
