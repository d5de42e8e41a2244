import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import {
  networkPolicySchema,
  policyNamespaceSchema,
  policyPodSchema,
  type PolicyNamespace,
  type PolicyPod,
  withAssignedAddresses,
} from '../../domain/network-policy/objects.ts';
import { renderPolicyRuleset, type PolicyNode } from '../../domain/network-policy/ruleset.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';
import { ObjectCache } from '../host/object-cache.ts';
import {
  readAssignedAddresses,
  reportEnforced,
  watchAssignedAddresses,
  type PodAddressPaths,
} from './pod-addresses.ts';

export interface EnforcerOptions {
  readonly api: KubernetesApi;
  readonly node: PolicyNode;
  readonly signal: AbortSignal;
  /** Where the rules are written for `nft` to read. */
  readonly file: string;
  readonly podAddresses: PodAddressPaths;
  /** Called once, when the kernel has the rules for the first time. */
  readonly onReady: () => Promise<unknown>;
}

/** Unchanged rules are loaded again this often, in case another program has flushed them. */
const RELOAD_MS = 60_000;
const RETRY_MS = 2_000;

/**
 * Keeps the node's nftables rules in line with the zone's NetworkPolicies, until aborted. The rules stay in force while
 * this process or the API servers are down.
 */
export async function enforceNetworkPolicies(options: EnforcerOptions): Promise<void> {
  const { api, node, signal, podAddresses } = options;
  const trigger = new ReconcileTrigger();
  const loader = new RulesetLoader(options);
  const policies = new ObjectCache(api, {
    what: 'network policies',
    path: '/apis/networking.k8s.io/v1/networkpolicies',
    schema: networkPolicySchema,
  });
  policies.onChange = trigger.fire;
  void policies.follow(signal);
  let peers: Peers | undefined;
  const round = async (): Promise<number | undefined> => {
    if (!policies.hasSynced) return undefined;
    // Watching every pod of the zone is costly, and needless while there is no policy.
    if (policies.all().length > 0) peers ??= watchPeers(options, trigger);
    else {
      peers?.stop();
      peers = undefined;
    }
    if (peers && !(peers.pods.hasSynced && peers.namespaces.hasSynced)) return undefined;
    const assigned = readAssignedAddresses(podAddresses);
    const pods = withAssignedAddresses(peers?.pods.all() ?? [], assigned);
    const namespaces = peers?.namespaces.all() ?? [];
    const ruleset = renderPolicyRuleset(node, { policies: policies.all(), pods, namespaces });
    if (!(await loader.load(ruleset))) return Date.now() + RETRY_MS;
    const known = new Set(pods.map(({ uid }) => uid));
    reportEnforced(podAddresses, peers && assigned.filter(({ uid }) => known.has(uid)));
    return undefined;
  };
  await runReconcileLoop({ trigger, signal, everyMs: RELOAD_MS, isPaced: true }, round).catch((error) => {
    if (!signal.aborted) throw error;
  });
}

interface Peers {
  readonly pods: ObjectCache<PolicyPod>;
  readonly namespaces: ObjectCache<PolicyNamespace>;
  readonly stop: () => void;
}

function watchPeers({ api, signal, podAddresses }: EnforcerOptions, trigger: ReconcileTrigger): Peers {
  const stopping = new AbortController();
  const pods = new ObjectCache(api, { what: 'pods', path: '/api/v1/pods', schema: policyPodSchema });
  const namespaces = new ObjectCache(api, {
    what: 'namespaces',
    path: '/api/v1/namespaces',
    schema: policyNamespaceSchema,
  });
  const stopped = AbortSignal.any([signal, stopping.signal]);
  watchAssignedAddresses(podAddresses, stopped, trigger.fire);
  for (const cache of [pods, namespaces]) {
    cache.onChange = trigger.fire;
    void cache.follow(stopped);
  }
  return { pods, namespaces, stop: () => stopping.abort() };
}

class RulesetLoader {
  readonly #options: EnforcerOptions;
  #loaded: { readonly ruleset: string; readonly at: number } | undefined;
  #lastLogged = '';

  constructor(options: EnforcerOptions) {
    this.#options = options;
  }

  /** Gives the kernel these rules, unless it has them. Returns false if that fails, which leaves the previous ones. */
  async load(ruleset: string): Promise<boolean> {
    if (this.#loaded?.ruleset === ruleset && performance.now() - this.#loaded.at < RELOAD_MS) return true;
    const { file, onReady } = this.#options;
    try {
      await writeFile(file, ruleset);
      await promisify(execFile)('/usr/sbin/nft', ['-f', file]);
      if (this.#loaded === undefined) await onReady();
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#lastLogged) console.error(`cannot load the network policies: ${message}`);
      this.#lastLogged = message;
      return false;
    }
    this.#loaded = { ruleset, at: performance.now() };
    this.#lastLogged = '';
    return true;
  }
}
