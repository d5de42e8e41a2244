/** Runs as `zonewright-ingress.service` on a border if the zone file has `ingress`. */
import { INGRESS_CHANGED_KEY } from '../domain/discovery/keys.ts';
import { readAgentSettings } from '../domain/machine-config.ts';
import { INGRESS_KUBECONFIG, INGRESS_SETTINGS } from '../domain/machines/ingress.ts';
import { connectToDiscoveryEtcd } from './discovery/client.ts';
import { KubernetesApi } from './host/kubernetes.ts';
import {
  discoveryEtcdConnectionSettings,
  readMachineConfig,
  requiredEnv,
  runUntilStopped,
} from './host/settings.ts';
import { feedWatchdog } from './host/supervision.ts';
import { runIngressController } from './ingress/controller.ts';

const config = readMachineConfig();
const settings = readAgentSettings(config, INGRESS_SETTINGS);
const { hostname } = settings;

feedWatchdog();
await runUntilStopped((signal) =>
  runIngressController({
    signal,
    settings,
    instanceId: requiredEnv('ZW_INSTANCE_ID'),
    address:
      hostname === undefined
        ? { ip: process.env['ZW_PUBLIC_IP'] ?? requiredEnv('ZW_PRIVATE_IP') }
        : { hostname },
    api: new KubernetesApi(INGRESS_KUBECONFIG),
    open: () =>
      connectToDiscoveryEtcd(
        discoveryEtcdConnectionSettings(config, 'discovery-ingress'),
        INGRESS_CHANGED_KEY,
      ),
  }),
);
