import { MACHINE_CONFIG_PATH, type MachineConfigInput } from '../domain/machine-config.ts';
import { HOST_SECRET_PATH, HOST_RELAY_ADDRESS } from '../domain/machines/host-relay.ts';
import { authorityProfile } from '../domain/pki/authorities.ts';
import { NODE_CREDENTIALS_DIR } from '../domain/services/spec/credentials.ts';
import { NODE_SECRETS_DIR } from '../domain/services/spec/secrets.ts';
import type { ZoneSpec } from '../domain/zone/spec/spec.ts';
import { pythonProgram } from './python.ts';

/** File name of the recipe archive, which the join script expects in its own folder. */
export const RECIPE_ARCHIVE_NAME = 'recipe.tar.gz';

export interface JoinScriptParameters {
  readonly config: MachineConfigInput;
  readonly hosts: NonNullable<ZoneSpec['hosts']>;
  /** The zone's Kubernetes CA certificate, as PEM. */
  readonly authority: string;
  readonly token: string;
  readonly expiresAt: string;
  readonly archiveSha256: string;
  /** The host's CPU architecture as EC2 names it, such as `arm64`. */
  readonly architecture: string;
}

/** The script's file name. The only director that a script installs is the first one of a zone. */
export const hostScriptName = ({ role }: Pick<MachineConfigInput, 'role'>): string =>
  role === 'director' ? 'genesis' : 'join';

/** What a director has in addition to the keys of every machine. The marker file would skip a new zone's bootstrap. */
const DIRECTOR_FILES = {
  data: ['/var/lib/etcd', '/var/lib/etcd-discovery'],
  keys: '/etc/etcd/pki',
  marker: '/var/lib/zonewright/bootstrapped',
};

/**
 * Kills the API server whenever etcd exits by itself, as a removed member does. A removed EC2 director is terminated, but
 * a host keeps running, and kubelets would stay connected to an API server that can no longer answer them.
 */
const API_SERVER_FOLLOWS_ETCD = {
  '/etc/systemd/system/etcd.service.d/zonewright-genesis.conf': `[Service]
ExecStopPost=-+/bin/sh -c 'test "$$EXIT_CODE" != exited || systemctl kill --signal=KILL kube-apiserver.service'
`,
};

/**
 * A script for Debian's python3 that makes a host a worker node, or the first director of a new zone. It contains the join
 * token, so keep it private.
 */
export function renderJoinScript({ hosts, architecture, expiresAt, ...given }: JoinScriptParameters): string {
  const { config, authority } = given;
  const { environment, files } = proxySettings(hosts, config);
  const name = hostScriptName(config);
  const parameters = {
    ...given,
    name,
    director: DIRECTOR_FILES,
    environment,
    packages: hosts.packages,
    expiresAt: Date.parse(expiresAt) / 1_000,
    archive: RECIPE_ARCHIVE_NAME,
    relay: HOST_RELAY_ADDRESS,
    configPath: MACHINE_CONFIG_PATH,
    secretPath: HOST_SECRET_PATH,
    processor: architecture === 'arm64' ? 'aarch64' : architecture,
    files: {
      ...files,
      ...(config.role === 'director' && API_SERVER_FOLLOWS_ETCD),
      [authorityProfile('kubernetes', config.domain).path]: authority,
    },
    keys: ['/etc/kubernetes/pki', '/etc/zonewright/pki', NODE_CREDENTIALS_DIR, NODE_SECRETS_DIR],
  };
  return [
    '#!/usr/bin/python3',
    `# Joins this host to ${config.domain} as ${config.role}-${config.slot}: once, until ${expiresAt}. "${name} leave" takes it out.`,
    'import json, os',
    // A Python triple-quoted string is safe here, because this JSON never has three quotes in a row.
    `PARAMS = json.loads(r"""${JSON.stringify(parameters, undefined, 1)}""")`,
    pythonProgram('session', 'install', 'join-host'),
  ].join('\n');
}

/**
 * Returns the HTTP proxy settings for the install script, apt and containerd. The zone's own addresses bypass the
 * proxy, as they do in Airship's Promenade.
 */
function proxySettings(
  { cidr, proxy }: JoinScriptParameters['hosts'],
  { cluster, host }: MachineConfigInput,
) {
  if (proxy === undefined) return { environment: {}, files: {} };
  const { url, except } = proxy;
  const own = [
    'localhost',
    '127.0.0.1',
    '.zone.local',
    cidr,
    cluster.podCidr,
    cluster.serviceCidr,
    ...(host?.vpcCidrs ?? []),
  ];
  const environment = { http_proxy: url, https_proxy: url, no_proxy: [...own, ...except].join() };
  const variables = Object.entries(environment).map(([name, value]) => `Environment=${name}=${value}\n`);
  const files = {
    '/etc/apt/apt.conf.d/50zonewright-proxy': `Acquire::http::Proxy "${url}";\nAcquire::https::Proxy "${url}";\n`,
    '/etc/systemd/system/containerd.service.d/zonewright-proxy.conf': `[Service]\n${variables.join('')}`,
  };
  return { environment, files };
}
