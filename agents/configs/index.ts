import { AGENTS } from '../../domain/agents.ts';
import { agentsForRole } from '../../domain/machines/agent.ts';
import { NETWORK_POLICY_KUBECONFIG } from '../../domain/machines/network-policy.ts';
import { SSH_HOST_FILES } from '../../domain/pki/authorities.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import type { MachineFile } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import { alertmanagerConfigFiles } from './alerts.ts';
import { apiProxyConfig } from './api-proxy.ts';
import { apiServerConfigFiles } from './api-server.ts';
import { borderRolesFile } from './border-roles.ts';
import { clusterEnvFile, nodeEnvFile } from './environment.ts';
import { clusterDnsServiceFile } from './cluster-dns.ts';
import { containerdConfig } from './containerd.ts';
import { egressRules } from './egress.ts';
import { CONTROLLER_MANAGER_KUBECONFIG, failoverRbacFile } from './failover.ts';
import { kubeconfig } from './kubeconfig.ts';
import { networkPolicyRbacFile } from './network-policy.ts';
import { coreDnsConfig } from './coredns.ts';
import { resolverFiles } from './resolvers.ts';
import { oauth2ProxyConfigFiles } from './sign-in.ts';
import { sshdConfig } from './sshd.ts';
import { kubeletConfig, kubeProxyConfig, cniFiles } from './worker.ts';
import type { UnitFileReader } from './etcd-quota.ts';
import { awsRolesWebhookFile } from './aws-roles.ts';
import { INGRESS_KUBECONFIG } from '../../domain/machines/ingress.ts';
import { ingressControllerFile } from './ingress.ts';
import { internalServicesPolicy } from './internal-services.ts';

/** Overrides that a source image provides for its platform, e.g. for machines that are containers. */
const PROFILE = '/etc/zonewright/profile.d';

export interface ConfigFilesInput extends UnitFileReader {
  readonly config: MachineConfig;
  readonly facts: MachineMetadata;
  readonly profiles: readonly CertificateProfile[];
  /** Reads a file on the machine; undefined if it does not exist. */
  readonly read: (path: string) => string | undefined;
}

/** Renders all config files for a machine's role, except keys and certificates. */
export function renderConfigFiles(input: ConfigFilesInput): readonly MachineFile[] {
  const { config, facts } = input;
  const roleFiles = { director: directorFiles, worker: workerFiles, border: () => [] }[config.role];
  return [
    nodeEnvFile(config, facts),
    clusterEnvFile(config, input),
    ...resolverFiles(config),
    ...agentsForRole(config.role, AGENTS).flatMap(([name]) => AGENT_FILES[name]?.(input) ?? []),
    ...roleFiles(input),
  ];
}

/** The config files that each agent needs in addition to `machine.json`. */
const AGENT_FILES: Readonly<Record<string, (input: ConfigFilesInput) => readonly MachineFile[]>> = {
  alertmanager: ({ config, read }) => alertmanagerConfigFiles(config, read),
  'api-proxy': ({ config }) => [apiProxyConfig(config)],
  'aws-roles': ({ config }) => [awsRolesWebhookFile(config)],
  failover: () => [failoverRbacFile()],
  ingress: ({ config, profiles }) =>
    profiles
      .filter(({ id }) => id === 'ingress')
      .map((pair) => kubeconfig(INGRESS_KUBECONFIG, config.cluster.apiEndpoint, pair)),
  names: ({ config, facts }) => [coreDnsConfig(config, facts)],
  'network-policy': ({ config, profiles }) =>
    profiles
      .filter(({ id }) => id === 'network-policy')
      .map((pair) => kubeconfig(NETWORK_POLICY_KUBECONFIG, config.cluster.apiEndpoint, pair)),
  'sign-in': ({ config }) => oauth2ProxyConfigFiles(config),
  ssh: (input) => sshdConfig(profile(input, SSH_HOST_FILES.id)),
  'zone-worker': (input) => [
    kubeconfig(
      '/etc/zonewright/operator.kubeconfig',
      input.config.cluster.apiEndpoint,
      profile(input, 'operator'),
    ),
  ],
};

function directorFiles(input: ConfigFilesInput): readonly MachineFile[] {
  // Each director's controllers use the API server on the same machine.
  const local = 'https://127.0.0.1:6443';
  return [
    ...apiServerConfigFiles(input.config.cluster),
    borderRolesFile(input.config),
    clusterDnsServiceFile(input.config),
    networkPolicyRbacFile(),
    // A director has a public address only in a zone without NAT.
    ...(input.facts.publicIp ? [internalServicesPolicy(input.facts.vpcCidrs)] : []),
    ...(input.config.cluster.ingressController ? [ingressControllerFile()] : []),
    kubeconfig(CONTROLLER_MANAGER_KUBECONFIG, local, profile(input, 'controller-manager')),
    kubeconfig('/etc/kubernetes/scheduler.kubeconfig', local, profile(input, 'scheduler')),
    kubeconfig('/etc/kubernetes/bootstrap.kubeconfig', local, profile(input, 'bootstrap-admin')),
  ];
}

function workerFiles(input: ConfigFilesInput): readonly MachineFile[] {
  const { config, facts, read } = input;
  const api = config.cluster.apiEndpoint;
  const kubelet = kubeletConfig(config, facts, read(`${PROFILE}/kubelet.yaml`));
  return [
    kubelet.file,
    kubeProxyConfig(config, facts, read(`${PROFILE}/kube-proxy.yaml`)),
    ...cniFiles(config),
    egressRules(config, facts),
    containerdFile(input),
    kubeconfig('/etc/kubernetes/kubelet.kubeconfig', api, profile(input, 'kubelet-client')),
    kubeconfig('/etc/kubernetes/kube-proxy.kubeconfig', api, profile(input, 'kube-proxy')),
  ];
}

export function containerdFile({
  config,
  facts,
  read,
}: Pick<ConfigFilesInput, 'config' | 'facts' | 'read'>): MachineFile {
  const { cgroupDriver } = kubeletConfig(config, facts, read(`${PROFILE}/kubelet.yaml`));
  return containerdConfig(cgroupDriver, read(`${PROFILE}/containerd.toml`));
}

function profile({ profiles }: ConfigFilesInput, id: string): CertificateProfile {
  const found = profiles.find((each) => each.id === id);
  if (found === undefined) throw new Error(`Cannot find certificate profile "${id}"`);
  return found;
}
