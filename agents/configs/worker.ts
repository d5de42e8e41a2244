import { cpus, totalmem } from 'node:os';
import { parse, stringify } from 'yaml';
import { type MachineConfig, hasAgentSettings } from '../../domain/machine-config.ts';
import { POD_BRIDGE } from '../../domain/network-policy/ruleset.ts';
import { addressInRange, nodeName } from '../../domain/pki/facts.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';
import type { MachineFile } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import { STRONG_CIPHER_SUITES } from './api-server.ts';
import { providerId } from './environment.ts';
import { POD_RESOLV_CONF } from './resolvers.ts';
import { NETWORK_POLICY_SETTINGS } from '../../domain/machines/network-policy.ts';
import { IPAM_PLUGIN, ipamPluginScript, POD_ADDRESS_PATHS } from '../network-policy/pod-addresses.ts';
import { reservedResources } from '../../domain/machines/reserved-resources.ts';
import { isRecord } from '../../domain/unknown-values.ts';

/** A node registers with this taint. The join operation removes it once the node may run pods. */
const JOINING_TAINT = { key: 'zonewright.dev/joining', effect: 'NoSchedule' };

const KUBELET_HARDENING = {
  // Threads count too, so this leaves room for a large JVM.
  podPidsLimit: 16_384,
  protectKernelDefaults: true,
  tlsCipherSuites: STRONG_CIPHER_SUITES,
};

/** Renders the kubelet's config: https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/ */
export function kubeletConfig(
  config: MachineConfig,
  facts: MachineMetadata,
  profile: string | undefined,
): { readonly file: MachineFile; readonly cgroupDriver: unknown } {
  const extra = config.cluster.kubelet ?? {};
  const document = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    address: facts.privateIp,
    authentication: {
      anonymous: { enabled: false },
      webhook: { enabled: true },
      x509: { clientCAFile: '/etc/kubernetes/pki/ca.crt' },
    },
    authorization: { mode: 'Webhook' },
    cgroupDriver: 'systemd',
    clusterDNS: [config.cluster.dnsIp],
    clusterDomain: 'cluster.local',
    containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
    ...imagePullVerification(config),
    kubeReserved: reservedResources(
      { memoryMib: totalmem() / 2 ** 20, cores: cpus().length },
      extra['maxPods'],
    ),
    // Otherwise one threshold in the zone file would turn off all the others.
    ...('evictionHard' in extra && { mergeDefaultEvictionSettings: true }),
    providerID: providerId(facts),
    registerWithTaints: [JOINING_TAINT, ...(config.cluster.taints ?? [])],
    resolvConf: POD_RESOLV_CONF,
    rotateCertificates: false,
    seccompDefault: true,
    serverTLSBootstrap: false,
    // zonewright-pods.service stops the pods instead. `agents/shutdown/stop-pods.ts` says why.
    shutdownGracePeriod: '0s',
    tlsCertFile: '/etc/kubernetes/pki/kubelet-server.crt',
    tlsPrivateKeyFile: '/etc/kubernetes/pki/kubelet-server.key',
    ...(config.cluster.hardened && KUBELET_HARDENING),
  };
  const merged = withEarlyImageCollection(mergeTrees(merge(document, profile), extra));
  const file = { path: '/etc/kubernetes/kubelet.yaml', text: stringify(merged) };
  return { file, cgroupDriver: merged['cgroupDriver'] };
}

/**
 * By default, images are collected from 85% of the disk, where evictions begin too. If either threshold is set, the other
 * keeps the kubelet's default, because the kubelet does not start unless the low one is below the high one.
 */
function withEarlyImageCollection(settings: Tree): Tree {
  const thresholds = { imageGCHighThresholdPercent: 70, imageGCLowThresholdPercent: 60 };
  return Object.keys(thresholds).some((key) => key in settings) ? settings : { ...settings, ...thresholds };
}

/**
 * Returns the kubelet setting that turns off the verification of image pull credentials; all pods of a node pull with
 * the same credentials anyway. With verification, a container image that is baked into the AMI could no longer run once
 * a pod has pulled it under another name. Kubelets before 1.35 do not verify, and refuse to start with this setting.
 */
function imagePullVerification({ cluster }: MachineConfig): Tree {
  const version = cluster.versions['kubernetes'];
  const verifies = version === undefined || minorVersionOf(version) >= 35;
  return verifies ? { imagePullCredentialsVerificationPolicy: 'NeverVerify' } : {};
}

/** Renders kube-proxy's config: https://kubernetes.io/docs/reference/config-api/kube-proxy-config.v1alpha1/ */
export function kubeProxyConfig(
  config: MachineConfig,
  facts: MachineMetadata,
  profile: string | undefined,
): MachineFile {
  const document = {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    bindAddress: facts.privateIp,
    clientConnection: { kubeconfig: '/etc/kubernetes/kube-proxy.kubeconfig' },
    clusterCIDR: config.cluster.podCidr,
    hostnameOverride: nodeName({ instanceId: facts.instanceId, role: config.role }),
    mode: 'iptables',
  };
  return { path: '/etc/kubernetes/kube-proxy.yaml', text: stringify(merge(document, profile)) };
}

/** The CNI config, after the plugin that it needs on a node that enforces NetworkPolicies. */
export function cniFiles(config: MachineConfig): readonly MachineFile[] {
  if (!hasAgentSettings(config, NETWORK_POLICY_SETTINGS)) return [cniConfig(config, 'host-local')];
  return [
    { path: `/usr/lib/cni/${IPAM_PLUGIN}`, text: ipamPluginScript(POD_ADDRESS_PATHS), mode: 0o755 },
    cniConfig(config, IPAM_PLUGIN),
  ];
}

/** CNI config. Pods on this node share a bridge, and reach pods on other nodes through VPC routes without NAT. */
function cniConfig({ cluster }: MachineConfig, ipamPlugin: string): MachineFile {
  const subnet = cluster.nodePodCidr;
  if (subnet === undefined)
    throw new Error('Cannot write the pod network config: cluster.nodePodCidr is required on a worker node');
  const document = {
    cniVersion: '1.0.0',
    name: 'zone',
    plugins: [
      {
        type: 'bridge',
        bridge: POD_BRIDGE,
        isGateway: true,
        ipMasq: false,
        hairpinMode: true,
        ipam: {
          type: ipamPlugin,
          ranges: [[{ subnet, gateway: addressInRange(subnet, 1) }]],
          routes: [{ dst: '0.0.0.0/0' }],
        },
      },
      { type: 'portmap', capabilities: { portMappings: true } },
    ],
  };
  return { path: '/etc/cni/net.d/10-zone.conflist', text: `${JSON.stringify(document, undefined, 2)}\n` };
}

type Tree = Readonly<Record<string, unknown>>;

/** Deep-merges the YAML overrides that the source image provides into a generated config. */
function merge(document: Tree, profile: string | undefined): Tree {
  return profile === undefined ? document : mergeTrees(document, (parse(profile) ?? {}) as Tree);
}

function mergeTrees(base: Tree, overrides: Tree): Tree {
  const merged: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(overrides)) {
    const baseValue = merged[key];
    merged[key] = isRecord(baseValue) && isRecord(value) ? mergeTrees(baseValue, value) : value;
  }
  return merged;
}
