import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { AGENTS } from '../../domain/agents.ts';
import { type Agents, enabledAgents, unitName } from '../../domain/machines/agent.ts';
import { SERVER_UNITS } from '../../domain/machines/servers.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';

/** A worker node's units that need no certificate. They are slow, and start while the join waits for its certificates. */
export const CONTAINER_RUNTIME_UNITS: readonly string[] = ['containerd.service', 'zonewright-images.service'];

/** A machine's units in start order: the agents marked `first`, then the servers, then the other agents. */
export function systemdUnitsOf(
  config: Pick<MachineConfig, 'role'>,
  agents: Agents = AGENTS,
): readonly string[] {
  const [before = [], after = []] = [true, false].map((first) =>
    enabledAgents(config, agents)
      .filter(([, agent]) => (agent.first ?? false) === first)
      .map(([name, agent]) => unitName(name, agent)),
  );
  return [...before, ...SERVER_UNITS[config.role], ...after];
}

/** Units that need a restart to load a renewed certificate. All others reload theirs. */
export function unitsToRestartOnRenewal(
  config: Pick<MachineConfig, 'role' | 'cluster'>,
  agents: Agents = AGENTS,
): readonly string[] {
  const agentUnits = enabledAgents(config, agents).flatMap(([name, agent]) =>
    agent.readsCertificatesOnce === true ? [unitName(name, agent)] : [],
  );
  // Before 1.36 a kubelet serves its old certificate to clients that dial its IP address, as the API server does:
  // https://github.com/kubernetes/kubernetes/pull/133654. Pods keep running while it restarts.
  const version = config.cluster.versions['kubernetes'];
  const kubeletReloads = version !== undefined && minorVersionOf(version) >= 36;
  const servers = SERVER_UNITS[config.role].filter((unit) => unit === 'kubelet.service' && !kubeletReloads);
  return [...servers, ...agentUnits];
}

/** The units that use a key without being an agent with a certificate from it. */
const UNITS_USING: Readonly<Record<string, readonly string[]>> = {
  'kubernetes-ca': [
    'kube-apiserver.service',
    'kube-controller-manager.service',
    'kube-scheduler.service',
    'kubelet.service',
    'kube-proxy.service',
    'zonewright-api-proxy.service',
  ],
  'etcd-ca': ['etcd.service', 'kube-apiserver.service'],
  'front-proxy-ca': ['kube-apiserver.service'],
  'discovery-ca': ['etcd-discovery.service', 'zonewright-credentials.service'],
  // These two agents copy the CA for the routers and services when they start.
  'services-ca': ['zonewright-credentials.service', 'zonewright-https.service'],
  // A restarted kubelet requests new tokens for its pods.
  'service-account': ['kube-apiserver.service', 'kube-controller-manager.service', 'kubelet.service'],
  'secrets-encryption': ['kube-apiserver.service'],
};

/** The units that restart in a phase of a rotation. Routers and containerd never do, so services keep running. */
export function unitsToRestartOnRotation(
  config: Pick<MachineConfig, 'role'>,
  targets: readonly string[],
  agents: Agents = AGENTS,
): readonly string[] {
  const isRotated = (target: string): boolean =>
    targets.includes(target) || (targets.includes('machine-keys') && target.endsWith('-ca'));
  const machine = { instanceId: '', role: config.role };
  const withCertificates = enabledAgents(config, agents).flatMap(([name, agent]) =>
    Object.values(agent.certificates ?? {}).some((of) => isRotated(`${of(machine).authority}-ca`))
      ? [unitName(name, agent)]
      : [],
  );
  const others = Object.entries(UNITS_USING).flatMap(([target, units]) => (isRotated(target) ? units : []));
  return systemdUnitsOf(config, agents).filter((unit) => [...withCertificates, ...others].includes(unit));
}

export const API_SERVER_HEALTH_URL = 'https://127.0.0.1:6443/readyz';

/** Local health endpoints that must return 200 before the machine reports that it is ready. */
export function healthCheckUrlsOf({ role }: Pick<MachineConfig, 'role'>): readonly string[] {
  switch (role) {
    case 'director':
      return ['http://127.0.0.1:2381/readyz', API_SERVER_HEALTH_URL];
    case 'worker':
      return ['http://127.0.0.1:10248/healthz', 'http://127.0.0.1:10256/healthz'];
    case 'border':
      return [];
  }
}

const TIMEOUT_MS = 5000;

/** Probes an endpoint. Returns the problem, or undefined if it responds with 200. */
export async function probeHealthEndpoint(url: string, authorityPath: string): Promise<string | undefined> {
  try {
    const status = url.startsWith('https:') ? await httpsStatus(url, authorityPath) : await httpStatus(url);
    return status === 200 ? undefined : `${url} responded with ${status}`;
  } catch (error) {
    const { code, cause } = error as NodeJS.ErrnoException;
    return `${url}: ${code ?? (cause as NodeJS.ErrnoException | undefined)?.code ?? String(error)}`;
  }
}

const httpStatus = async (url: string): Promise<number> =>
  (await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) })).status;

function httpsStatus(url: string, authorityPath: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const call = request(url, { ca: readFileSync(authorityPath), timeout: TIMEOUT_MS }, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    call.on('timeout', () => call.destroy(new Error('no answer in time')));
    call.on('error', reject);
    call.end();
  });
}
