import type { Lease } from 'etcd3';
import {
  agentLivenessKey,
  nodePrefix,
  parseNodeKey,
  instanceRegistrationKey,
} from '../../domain/discovery/keys.ts';
import {
  agentLivenessSchema,
  DISCOVERY_LEASE_TTL_SECONDS,
  type InstanceRegistration,
  type UnreadyRegistration,
} from '../../domain/discovery/values.ts';
import { commitInBatches, deleteOp } from '../discovery/transactions.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import {
  grantAndKeepAliveEtcdLease,
  runEtcdSessions,
  type EtcdSession,
  type EtcdSessionOptions,
} from '../discovery/session.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';
import { ReadinessGates } from './gates.ts';
import type { MachineFiles } from '../host/files.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';
import { NodePodsOfAllNamespaces, type Pod } from '../host/pods.ts';
import { podRegistrationOf, isServing, staysRouted } from './pod.ts';
import { SystemdServiceRunner } from './units.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';

export interface RegistrationAgentOptions extends Omit<EtcdSessionOptions, 'name'> {
  /** The Kubernetes node name. */
  readonly node: string;
  /** The current boot id. Registrations from an earlier boot are not taken over. */
  readonly bootId: string;
  readonly api: KubernetesApi;
  readonly files: MachineFiles;
  /** Called on shutdown. True if the whole machine is stopping, and its pods with it. */
  readonly isMachineStopping: () => Promise<boolean>;
}

const INTERVAL_MS = 10_000;

/**
 * Registers this node's serving pods under an etcd lease, syncs their readiness gates, and runs the services that are
 * systemd units. Restarting the agent deregisters nothing: the keys live until the lease expires, and the new process
 * takes them over.
 */
export async function runRegistrationAgent(options: RegistrationAgentOptions): Promise<void> {
  const { signal, api, node, files } = options;
  const trigger = new ReconcileTrigger();
  const pods = new NodePodsOfAllNamespaces(api, node);
  const gates = new ReadinessGates(api, signal);
  const units = new SystemdServiceRunner(files, node, () => pods.onChange());
  // Each pass covers all pods, so the events that arrive together share one.
  let pass: NodeJS.Immediate | undefined;
  pods.onChange = () => {
    pass ??= setImmediate(() => {
      pass = undefined;
      gates.reconcile(pods.withReadinessGates());
      units.reconcile(pods.all().filter(({ metadata }) => metadata.namespace === SERVICES_NAMESPACE));
      trigger.fire();
    });
  };
  await Promise.all([
    pods.follow(signal),
    runEtcdSessions({ ...options, name: 'presence' }, async (session) => {
      const lease = await grantAndKeepAliveEtcdLease(session, DISCOVERY_LEASE_TTL_SECONDS);
      const keys = new RegistrationKeys(options, session, lease);
      try {
        await runReconcileLoop({ trigger, signal: session.signal, everyMs: INTERVAL_MS, isPaced: true }, () =>
          keys.round(pods),
        );
      } finally {
        if (signal.aborted && (await options.isMachineStopping())) await keys.withdrawAll();
      }
    }),
  ]);
}

/** Manages the keys under `/nodes/<node>/` for one session. */
class RegistrationKeys {
  readonly #options: RegistrationAgentOptions;
  readonly #client: EtcdSession['client'];
  readonly #lease: Lease;
  /** The keys that are attached to this session's lease. */
  readonly #leasedKeys = new Map<string, string>();
  #lastLogged = '';

  constructor(options: RegistrationAgentOptions, { client }: EtcdSession, lease: Lease) {
    this.#options = options;
    this.#client = client;
    this.#lease = lease;
  }

  async round(pods: NodePodsOfAllNamespaces): Promise<undefined> {
    const prefix = nodePrefix(this.#options.node);
    const { byPrefix: below } = await readEtcdPrefixSnapshot(this.#client, [prefix]);
    const existing = new Map((below.get(prefix) ?? []).map(({ key, value }) => [key, value]));
    const wanted = pods.hasSynced ? this.#registrationsOf(pods.all(), existing) : this.#inherited(existing);
    const mark = agentLivenessKey(this.#options.node);
    wanted.set(mark, this.#leasedKeys.get(mark) ?? this.#agentRecord());
    const gone = [...existing.keys()].filter((key) => !wanted.has(key));
    const put = [...wanted].filter(
      ([key, value]) => existing.get(key) !== value || this.#leasedKeys.get(key) !== value,
    );
    if (gone.length === 0 && put.length === 0) return;
    const lease = await this.#lease.grant();
    await commitInBatches(this.#client, [
      ...put.map(([key, value]) => ({
        request_put: { key: Buffer.from(key), value: Buffer.from(value), lease },
      })),
      ...gone.map(deleteOp),
    ]);
    for (const key of gone) this.#leasedKeys.delete(key);
    for (const [key, value] of put) this.#leasedKeys.set(key, value);
  }

  /** Deregisters all pods before the machine stops them. The agent's key stays, or the node would look unresponsive. */
  async withdrawAll(): Promise<void> {
    const instances = [...this.#leasedKeys.keys()].filter((key) => parseNodeKey(key).kind === 'instance');
    for (const key of instances) await this.#client.delete().key(key).exec();
  }

  #agentRecord = (): string => JSON.stringify({ bootId: this.#options.bootId, at: new Date().toISOString() });

  #registrationsOf(pods: readonly Pod[], existing: ReadonlyMap<string, string>): Map<string, string> {
    const wanted = new Map<string, string>();
    const problems: string[] = [];
    for (const pod of pods.filter((one) => isServing(one) || staysRouted(one))) {
      const { name, uid } = pod.metadata;
      const registration = podRegistrationOf(pod);
      if (typeof registration === 'string') {
        if (isServing(pod)) problems.push(`cannot register pod "${name}": ${registration}`);
        continue;
      }
      const { service, number, address } = registration;
      const key = instanceRegistrationKey(this.#options.node, service, number);
      const ready = JSON.stringify({ address, pod: name, uid } satisfies InstanceRegistration);
      const unready = JSON.stringify({
        unreadyAddress: address,
        pod: name,
        uid,
      } satisfies UnreadyRegistration);
      if (isServing(pod)) wanted.set(key, ready);
      // A pod must pass its health check once, or a roll would send requests to instances that are still starting.
      else if (existing.get(key) === ready || existing.get(key) === unready) wanted.set(key, unready);
    }
    const message = problems.join('\n');
    if (message !== '' && message !== this.#lastLogged) console.error(message);
    this.#lastLogged = message;
    return wanted;
  }

  /** Returns the registrations written during this boot, which stay in place until the API server has responded. */
  #inherited(existing: ReadonlyMap<string, string>): Map<string, string> {
    const mark = existing.get(agentLivenessKey(this.#options.node));
    if (mark === undefined || bootOf(mark) !== this.#options.bootId) return new Map();
    return new Map([...existing].filter(([key]) => parseNodeKey(key).kind === 'instance'));
  }
}

function bootOf(mark: string): string | undefined {
  try {
    return agentLivenessSchema.safeParse(JSON.parse(mark)).data?.bootId;
  } catch {
    return undefined;
  }
}
