/**
 * Runs as `zonewright-border-agent.service` on a border. Contains the projector, which turns the nodes' registrations
 * into the service records that routers read, and the router agent. They share a process to save memory, but connect to
 * the discovery etcd as different users.
 */
import { routerReportKey } from '../domain/discovery/keys.ts';
import { hasAgentSettings, readAgentSettings, type MachineConfig } from '../domain/machine-config.ts';
import { ROUTER_CONFIG_PATH, ROUTER_SOCKET_DIR, ROUTER_INGRESS_FOLDER } from '../domain/machines/haproxy.ts';
import { HTTPS_FOLDER, HTTPS_SETTINGS } from '../domain/machines/https.ts';
import { isMonitored, LOCAL_METRICS_ADDRESSES } from '../domain/machines/monitoring.ts';
import { SIGN_IN_FILES, SIGN_IN_SETTINGS } from '../domain/machines/sign-in.ts';
import { connectToDiscoveryEtcd } from './discovery/client.ts';
import { runRoutingTableController } from './discovery/projector.ts';
import {
  discoveryEtcdConnectionSettings,
  readMachineConfig,
  runUntilStopped,
  requiredEnv,
} from './host/settings.ts';
import { feedWatchdog, findFailingUnits } from './host/supervision.ts';
import { HaproxyProcess } from './router/haproxy-process.ts';
import type { HttpsOptions } from './router/https.ts';
import { RouterMetrics } from './router/metrics.ts';
import { runRouter } from './router/router.ts';
import { INGRESS_SETTINGS } from '../domain/machines/ingress.ts';

const config = readMachineConfig();
const instanceId = requiredEnv('ZW_INSTANCE_ID');

function httpsOf(machineConfig: MachineConfig): HttpsOptions | undefined {
  if (!hasAgentSettings(machineConfig, HTTPS_SETTINGS)) return undefined;
  const { hstsSeconds } = readAgentSettings(machineConfig, HTTPS_SETTINGS);
  return { folder: HTTPS_FOLDER, hstsSeconds, signIn: signInOf(machineConfig) };
}

function signInOf(machineConfig: MachineConfig): HttpsOptions['signIn'] {
  if (!hasAgentSettings(machineConfig, SIGN_IN_SETTINGS)) return undefined;
  const { proxy, router, user: group } = SIGN_IN_FILES;
  return { proxy, router, group, issuer: readAgentSettings(machineConfig, SIGN_IN_SETTINGS).issuer };
}

function metricsOf(machineConfig: MachineConfig, signal: AbortSignal): RouterMetrics | undefined {
  if (!isMonitored(machineConfig)) return undefined;
  const metrics = new RouterMetrics();
  metrics.serve(LOCAL_METRICS_ADDRESSES.borderAgent, signal);
  return metrics;
}

feedWatchdog();
await runUntilStopped((signal) =>
  Promise.all([
    runRoutingTableController({
      signal,
      access: discoveryEtcdConnectionSettings(config, 'discovery-projector'),
    }),
    runRouter({
      signal,
      key: routerReportKey(instanceId),
      open: () =>
        connectToDiscoveryEtcd(
          discoveryEtcdConnectionSettings(config, 'discovery-router'),
          routerReportKey(instanceId),
        ),
      file: ROUTER_CONFIG_PATH,
      haproxy: new HaproxyProcess('/usr/sbin/haproxy', `${ROUTER_SOCKET_DIR}/master.sock`),
      settings: {
        statsSocket: `${ROUTER_SOCKET_DIR}/stats.sock`,
        ...(isMonitored(config) ? { metrics: LOCAL_METRICS_ADDRESSES.router } : {}),
      },
      https: httpsOf(config),
      ingress: hasAgentSettings(config, INGRESS_SETTINGS) ? { folder: ROUTER_INGRESS_FOLDER } : undefined,
      servicesAuthority: `${HTTPS_FOLDER}/services-ca.crt`,
      metrics: metricsOf(config, signal),
      findFailingUnits: () =>
        findFailingUnits(['zonewright-haproxy', 'zonewright-border-agent', 'zonewright-ingress']),
    }),
  ]),
);
