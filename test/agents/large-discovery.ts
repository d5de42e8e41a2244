/** A discovery etcd in which 500 nodes have registered 20,000 service instances. */
import type { Etcd3 } from 'etcd3';
import { runRoutingTableController } from '../../agents/discovery/projector.ts';
import { commitInBatches, putOp } from '../../agents/discovery/transactions.ts';
import * as keys from '../../domain/discovery/keys.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { BORDER, TestDiscovery } from './discovery-fixture.ts';
import { until } from '../waiting.ts';

const NODES = 500;
export const SERVICES = 200;
export const INSTANCES = 20_000;

const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const instanceIdOf = (node: number): string => `i-${node.toString(16).padStart(17, '0')}`;
const nodeOf = (node: number): string => nodeName({ instanceId: instanceIdOf(node), role: 'worker' });
const subnetOf = (node: number): string => `127.${100 + Math.floor(node / 250)}.${node % 250}`;
/** Names have the greatest length that a service can have. */
export const serviceOf = (n: number): string => `service-${n}-`.padEnd(40, 'x');

export function instanceAt(n: number) {
  const node = n % NODES;
  const service = serviceOf(n % SERVICES);
  const number = Math.floor(n / SERVICES);
  const ip = `${subnetOf(node)}.${2 + Math.floor(n / NODES)}`;
  const key = keys.instanceRegistrationKey(nodeOf(node), service, number);
  const value = JSON.stringify({
    address: `${ip}:8080`,
    pod: `${service}-g1-${number}`,
    uid: crypto.randomUUID(),
  });
  return { service, number, ip, key, value };
}

const registrations = () => [
  ...range(SERVICES).map((n) =>
    putOp(keys.routingDefinitionKey(serviceOf(n)), '{"scheme":"http","port":8080}'),
  ),
  ...range(NODES).flatMap((n) => {
    const member = { podCidr: `${subnetOf(n)}.0/24`, instanceId: instanceIdOf(n), name: `worker-${n}` };
    return [
      putOp(keys.discoveryMemberKey(nodeOf(n)), JSON.stringify(member)),
      putOp(keys.agentLivenessKey(nodeOf(n)), '{}'),
    ];
  }),
  ...range(INSTANCES)
    .map(instanceAt)
    .map(({ key, value }) => putOp(key, value)),
];

const DNS_RECORDS = `${keys.DNS_RECORDS_PREFIX}local/zone/`;
const EXTRA = instanceAt(INSTANCES);

export class LargeDiscovery implements AsyncDisposable {
  readonly discovery: TestDiscovery;
  readonly root: Etcd3;

  private constructor(discovery: TestDiscovery, root: Etcd3) {
    this.discovery = discovery;
    this.root = root;
  }

  static async start(): Promise<LargeDiscovery> {
    const discovery = await TestDiscovery.start();
    const root = await discovery.root();
    const { runner, border } = await discovery.members();
    await runner.create(border);
    await commitInBatches(root, registrations());
    return new LargeDiscovery(discovery, root);
  }

  /** Runs a border's projector until `body` ends. Calls `body` once every instance is routed and has a DNS record. */
  async withProjector(body: () => Promise<void>): Promise<void> {
    const stopping = new AbortController();
    const access = await this.discovery.access('border', BORDER, 'discovery-projector');
    const running = runRoutingTableController({ access, signal: stopping.signal });
    try {
      const countRecords = () => this.root.getAll().prefix(`${DNS_RECORDS}service-`).count();
      await until('all have DNS records', 90, async () => (await countRecords()) === INSTANCES, 20);
      await body();
    } finally {
      stopping.abort();
      await running;
    }
  }

  /** Registers one more instance, and waits for its DNS record, which the projector writes after the route. */
  async addInstance(): Promise<void> {
    await this.root.put(EXTRA.key).value(EXTRA.value);
    await until('the instance is added', 20, () => this.#extraHasRecord(), 20);
  }

  /** Deregisters the instance of `addInstance`, and waits until its DNS record is deleted. */
  async removeInstance(): Promise<void> {
    await this.root.delete().key(EXTRA.key);
    await until('the instance is removed', 20, async () => !(await this.#extraHasRecord()), 20);
  }

  #extraHasRecord(): Promise<boolean> {
    return this.root.get(`${DNS_RECORDS}${EXTRA.service}/${EXTRA.number}`).exists();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.root.close();
    await this.discovery.stop();
  }
}
