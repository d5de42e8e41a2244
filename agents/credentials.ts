/** Runs as `zonewright-credentials.service` on a worker node. Provides services with keys, certificates and secrets. */
import { hasAgentSettings } from '../domain/machine-config.ts';
import { NODE_ROUTER_SETTINGS } from '../domain/machines/haproxy.ts';
import { authorityProfile } from '../domain/pki/authorities.ts';
import { servicesCaCertificateStoreKey } from '../domain/zone/steps/access-steps.ts';
import { ServiceCredentials } from './credentials/credentials.ts';
import { ServiceSecrets } from './credentials/secrets.ts';
import { StandbyServices } from './credentials/standby.ts';
import { ReconcileTrigger, runReconcileLoop } from './discovery/reconcile-loop.ts';
import { MachineFiles } from './host/files.ts';
import { KubernetesApi } from './host/kubernetes.ts';
import { NodePods } from './host/pods.ts';
import { readMachineConfig, runUntilStopped, requiredEnv } from './host/settings.ts';
import { openStoreDirectOrViaRelay } from './host/relayed-store.ts';

/** Resync interval. It can be long, because certificates are renewed months before they expire. */
const INTERVAL_MS = 60_000;
const STANDBY_INTERVAL_MS = 30_000;
const AFTER_FAILURE_MS = 5_000;

const config = readMachineConfig();
const { cluster, domain, role, storePrefix, zone } = config;
const host = { role, instanceId: requiredEnv('ZW_INSTANCE_ID'), privateIp: requiredEnv('ZW_PRIVATE_IP') };

await runUntilStopped(async (signal) => {
  const trigger = new ReconcileTrigger();
  const pods = new NodePods(
    new KubernetesApi('/etc/kubernetes/kubelet.kubeconfig'),
    requiredEnv('ZW_NODE_NAME'),
  );
  pods.onChange = trigger.fire;
  const store = await openStoreDirectOrViaRelay(config);
  const files = new MachineFiles('/');
  if (hasAgentSettings(config, NODE_ROUTER_SETTINGS)) {
    // Install the CA with which the node's router verifies TLS services. It can be absent if no public service uses TLS.
    const text = await store.get(servicesCaCertificateStoreKey({ facts: { storePrefix }, zone }));
    if (text !== undefined) files.write({ path: authorityProfile('services', domain).path, text });
  }
  const standby = new StandbyServices(store);
  const credentials = new ServiceCredentials({
    files,
    store,
    pods,
    standby,
    domain,
    host,
    endpoints: cluster.discovery.endpoints,
  });
  const secrets = new ServiceSecrets({ files, store, pods, standby });
  const roundOf = (what: string, reconciler: { readonly round: () => Promise<number | undefined> }) =>
    reconciler.round().catch((error: unknown) => {
      console.error(`cannot update ${what}: ${(error as Error).message}`);
      return Date.now() + AFTER_FAILURE_MS;
    });
  const round = async () => {
    const due = await Promise.all([roundOf('credentials', credentials), roundOf('secrets', secrets)]);
    return Math.min(...due.map((at = Infinity) => at));
  };
  const rounds = runReconcileLoop({ trigger, signal, everyMs: INTERVAL_MS }, round);
  const standbyRounds = runReconcileLoop(
    { trigger: new ReconcileTrigger(), signal, everyMs: STANDBY_INTERVAL_MS },
    () =>
      roundOf('the standby list', { round: async () => void ((await standby.refresh()) && trigger.fire()) }),
  );
  await Promise.all([pods.follow(signal), rounds, standbyRounds]).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
});
