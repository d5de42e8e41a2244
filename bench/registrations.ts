/** Measures the time from an instance's registration in discovery until every router has loaded it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withDiscoveryEtcd } from '../activities/cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../activities/cloud/etcd/client.ts';
import { outdatedRouters, readServiceRouting } from '../activities/service/routing.ts';
import {
  agentLivenessKey,
  routingDefinitionKey,
  discoveryMemberKey,
  instanceRegistrationKey,
} from '../domain/discovery/keys.ts';

const NODE = 'i-0bench.worker.zone.local';
const SERVICE = 'announced';

/** @returns the latency of each registration in seconds, in ascending order */
export async function measureRegistrations(access: EtcdAccess, count: number): Promise<number[]> {
  const put = (key: string, value: object) =>
    withDiscoveryEtcd(access, (client) => client.put(key).value(JSON.stringify(value)).exec());
  await put(discoveryMemberKey(NODE), { podCidr: '127.18.0.0/16', instanceId: 'i-0bench', name: 'worker-9' });
  await put(agentLivenessKey(NODE), { bootId: 'bench', at: new Date().toISOString() });
  await put(routingDefinitionKey(SERVICE), { scheme: 'http', port: 8080 });
  const seconds: number[] = [];
  for (let number = 1; number <= count; number++) {
    const began = performance.now();
    await put(instanceRegistrationKey(NODE, SERVICE, number), {
      address: `127.18.0.1:${10_000 + number}`,
      pod: '',
      uid: '',
    });
    for (;;) {
      const routing = await readServiceRouting(access, SERVICE);
      if (routing.hosts.has(number) && outdatedRouters(routing).length === 0) break;
      await sleep(5);
    }
    seconds.push((performance.now() - began) / 1_000);
  }
  return seconds.toSorted((a, b) => a - b);
}
