/**
 * `kubernetes.kubelet` and `kubernetes.apiServer` of the zone file. Names and types are checked here, because a kubelet
 * ignores a misspelt setting, and an API server refuses one only when its director is already being replaced.
 *
 * The tables hold the settings that every version in `SUPPORTED_MINORS` has.
 */
import { z } from 'zod';
import { nearestWord } from '../../text/spelling.ts';
import { goDurationMs } from '../../durations.ts';
import { childSchemas } from '../../input/known-keys.ts';
import { alsoWrittenAs, coerceScalar, sourceTextOf } from '../../input/written-forms.ts';
import { percentageValue, quantityValue } from '../../quantities.ts';
import { isPortRange, portRangeOf } from './outside-networks.ts';

/** A type of value: its schema, and the "expected" text of its validation error. */
type Kind = readonly [schema: z.ZodType, expected: string];

interface Component {
  /** What one setting is, for errors. */
  readonly what: string;
  /** Each kind with the names of its settings, separated by white space. */
  readonly settings: readonly (readonly [kind: Kind, names: string])[];
  /** The settings that zonewright depends on, in the same form. A final `*` matches any ending. */
  readonly reserved: string;
}

const words = (text: string): string[] => text.trim().split(/\s+/);
const oneOf = (...values: string[]): Kind => [z.enum(values), `"${values.join('" or "')}"`];
const between = (min: number, max: number): Kind => [
  z.int().min(min).max(max),
  `a whole number from ${min} to ${max}`,
];

const duration = z.string().refine((text) => goDurationMs(text) >= 0);
const quantity = z.string().refine((text) => Number.isFinite(quantityValue(text)));
const percentage = z.string().refine((text) => percentageValue(text) <= 100);
const gateName = z.string().regex(/^[A-Z][A-Za-z0-9]+$/);
const evictionSignal = z
  .string()
  .regex(/^((memory|allocatableMemory|pid)\.available|(node|image|container)fs\.(available|inodesFree))$/);
const section = z.record(z.string(), z.json());

const BOOLEAN: Kind = [z.boolean(), 'true or false'];
const COUNT: Kind = [z.int32().min(0), 'a whole number that is not negative'];
const DURATION: Kind = [duration, 'a duration in hours or smaller units, e.g. "90s" or "2h"'];

/** https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/ */
const KUBELET: Component = {
  what: 'field of KubeletConfiguration',
  reserved: `address apiVersion authentication authorization cgroup* clusterDNS clusterDomain containerRuntimeEndpoint
    enableDebuggingHandlers enableServer hairpinMode healthz* imagePullCredentialsVerificationPolicy imageServiceEndpoint
    iptables* kind makeIPTablesUtilChains podCIDR podLogsDir port preloadedImagesVerificationAllowlist
    protectKernelDefaults providerID readOnlyPort register* resolvConf rotateCertificates runOnce serverTLSBootstrap
    shutdownGracePeriod* staticPod* tls*`,
  settings: [
    [
      BOOLEAN,
      `cpuCFSQuota enableContentionProfiling enableControllerAttachDetach enableDebugFlagsHandler
      enableProfilingHandler enableSystemLogHandler enableSystemLogQuery failCgroupV1 failSwapOn kernelMemcgNotification
      localStorageCapacityIsolation mergeDefaultEvictionSettings seccompDefault serializeImagePulls singleProcessOOMKill`,
    ],
    [
      COUNT,
      `containerLogMaxWorkers eventBurst eventRecordQPS kubeAPIBurst kubeAPIQPS maxOpenFiles maxParallelImagePulls
      nodeLeaseDurationSeconds podsPerCore registryBurst registryPullQPS`,
    ],
    [[z.int32(), 'a whole number'], 'evictionMaxPodGracePeriod nodeStatusMaxImages oomScoreAdj podPidsLimit'],
    [between(0, 100), 'imageGCHighThresholdPercent imageGCLowThresholdPercent'],
    [between(2, 1_000), 'containerLogMaxFiles'],
    // A join needs room for cluster DNS and the test pod, and a node has a /24 for its pods.
    [between(4, 250), 'maxPods'],
    [[z.number().gt(0).max(1), 'a number above 0, up to 1'], 'memoryThrottlingFactor'],
    [
      DURATION,
      `containerLogMonitorInterval cpuCFSQuotaPeriod cpuManagerReconcilePeriod evictionPressureTransitionPeriod
      fileCheckFrequency httpCheckFrequency imageMaximumGCAge imageMinimumGCAge nodeStatusReportFrequency
      nodeStatusUpdateFrequency runtimeRequestTimeout streamingConnectionIdleTimeout syncFrequency volumeStatsAggPeriod`,
    ],
    [[quantity, 'a size, e.g. "50Mi"'], 'containerLogMaxSize'],
    [
      [z.string(), 'text'],
      `contentType kubeReservedCgroup kubeletCgroups reservedSystemCPUs showHiddenMetricsForVersion systemCgroups
      systemReservedCgroup volumePluginDir`,
    ],
    [oneOf('Get', 'Cache', 'Watch'), 'configMapAndSecretChangeDetectionStrategy'],
    [oneOf('none', 'static'), 'cpuManagerPolicy'],
    [oneOf('None', 'Static'), 'memoryManagerPolicy'],
    [oneOf('none', 'best-effort', 'restricted', 'single-numa-node'), 'topologyManagerPolicy'],
    [oneOf('container', 'pod'), 'topologyManagerScope'],
    [[z.array(z.string()), 'a list of names'], 'allowedUnsafeSysctls enforceNodeAllocatable'],
    [
      [
        z.partialRecord(z.enum(['cpu', 'memory', 'ephemeral-storage', 'pid']), quantity),
        'amounts of cpu, memory, ephemeral-storage or pid, e.g. { cpu: 1, memory: 1Gi }',
      ],
      'kubeReserved systemReserved',
    ],
    [
      [
        z.record(evictionSignal, quantity.or(percentage)),
        'amounts by eviction signal, e.g. { memory.available: 500Mi, nodefs.available: 10% }',
      ],
      'evictionHard evictionMinimumReclaim evictionSoft',
    ],
    [
      [z.record(evictionSignal, duration), 'durations by eviction signal, e.g. { memory.available: 1m }'],
      'evictionSoftGracePeriod',
    ],
    [
      [z.record(z.string(), z.string()), 'keys with values in quotes'],
      'cpuManagerPolicyOptions qosReserved topologyManagerPolicyOptions',
    ],
    [[z.record(gateName, z.boolean()), 'true or false by name, e.g. { ImageVolume: true }'], 'featureGates'],
    [[section, 'keys and values'], 'crashLoopBackOff logging memorySwap tracing userNamespaces'],
    [[z.array(section), 'a list of reservations'], 'reservedMemory'],
  ],
};

/** The value of a flag that takes several entries: a list, or text with commas. */
const listOf = (entry: z.ZodType): z.ZodType =>
  z.preprocess((value) => (typeof value === 'string' ? value.split(',') : value), z.array(entry).min(1));
const anyOf = (names: string): Kind => [listOf(z.enum(words(names))), `any of ${words(names).join(', ')}`];

/** Flags reach the API server through a systemd environment file, which would interpret other characters. */
const flagText = z.string().regex(/^[\w.,:/=@+#^$-]+$/);
const FLAG_CHARACTERS = 'letters, digits and _.,:/=@+#^$-';

const NEEDED_GATES = [
  'AllBeta',
  'AnonymousAuthConfigurableEndpoints',
  'StructuredAuthenticationConfiguration',
];
const gateEntry = z
  .string()
  .regex(/^[A-Z][A-Za-z0-9]+=(true|false)$/)
  .refine((entry) => !NEEDED_GATES.some((gate) => entry === `${gate}=false`));

const portRange = z
  .string()
  .includes('-')
  .refine((text) => isPortRange(text) && portRangeOf(text)[0] >= 20_000);

/** https://kubernetes.io/docs/reference/command-line-tools-reference/kube-apiserver/ */
const API_SERVER: Component = {
  what: 'flag of kube-apiserver',
  reserved: `admission-control* advertise-address allow-privileged anonymous-auth api-audiences audit-log-* audit-policy-file
    authentication-config authorization-* bind-address cert-dir client-ca-file disable-http2-serving egress-selector-*
    emulat* enable-aggregator-routing enable-garbage-collector encryption-provider-* endpoint-reconciler-type etcd-*
    external-hostname kubelet-c* kubelet-preferred-address-types oidc-* peer-* permit-* proxy-client-* requestheader-*
    secure-port service-account-* service-cluster-ip-range shutdown-* storage-* tls-*`,
  settings: [
    [
      BOOLEAN,
      `aggregator-reject-forwarding-redirect audit-webhook-batch-throttle-enable audit-webhook-truncate-enabled
      contention-profiling enable-bootstrap-token-auth enable-priority-and-fairness profiling watch-cache`,
    ],
    [
      COUNT,
      `audit-webhook-batch-buffer-size audit-webhook-batch-max-size audit-webhook-batch-throttle-burst
      audit-webhook-batch-throttle-qps audit-webhook-truncate-max-batch-size audit-webhook-truncate-max-event-size
      default-not-ready-toleration-seconds default-unreachable-toleration-seconds delete-collection-workers
      http2-max-streams-per-connection lease-reuse-duration-seconds max-connection-bytes-per-sec
      max-mutating-requests-inflight max-requests-inflight min-request-timeout v`,
    ],
    [
      DURATION,
      `audit-webhook-batch-max-wait audit-webhook-initial-backoff authentication-token-webhook-cache-ttl event-ttl
      kubelet-timeout livez-grace-period log-flush-frequency request-timeout`,
    ],
    [[z.number().min(0).max(0.02), 'a number from 0 to 0.02'], 'goaway-chance'],
    [oneOf('batch', 'blocking', 'blocking-strict'), 'audit-webhook-mode'],
    [oneOf('v1', 'v1beta1'), 'authentication-token-webhook-version'],
    [oneOf('text', 'json'), 'logging-format'],
    [
      [portRange, 'a range within 20000-65535, above the ports of the zone’s own servers'],
      'service-node-port-range',
    ],
    [
      [flagText.startsWith('/'), `the absolute path of a file in the image, of ${FLAG_CHARACTERS}`],
      `allow-metric-labels-manifest audit-webhook-config-file authentication-token-webhook-config-file
      token-auth-file tracing-config-file`,
    ],
    [
      [listOf(flagText), `text or a list, of ${FLAG_CHARACTERS}`],
      `cors-allowed-origins disabled-metrics show-hidden-metrics-for-version strict-transport-security-directives
      vmodule watch-cache-sizes`,
    ],
    [
      [
        listOf(gateEntry),
        `entries such as "ImageVolume=true" that do not turn off ${NEEDED_GATES.join(', ')}`,
      ],
      'feature-gates',
    ],
    [
      [
        listOf(
          z
            .string()
            .regex(/^(api\/(all|ga|beta|alpha)|[a-z0-9.]+\/v\d+((alpha|beta)\d+)?(\/[a-z]+)?)(=true)?$/),
        ),
        'entries that turn APIs on, such as "resource.k8s.io/v1beta2=true"',
      ],
      'runtime-config',
    ],
    // AlwaysPullImages is missing, because the images of cluster DNS and the test pod are in no registry.
    [
      anyOf(`DenyServiceExternalIPs ExtendedResourceToleration LimitPodHardAntiAffinityTopology NamespaceAutoProvision
        NamespaceExists NodeRestriction OwnerReferencesPermissionEnforcement PodNodeSelector PodTolerationRestriction`),
      'enable-admission-plugins',
    ],
    [
      anyOf(`DefaultIngressClass DefaultStorageClass LimitRanger PersistentVolumeClaimResize
        PodSecurity PodTopologyLabels ResourceQuota RuntimeClass ValidatingAdmissionWebhook`),
      'disable-admission-plugins',
    ],
  ],
};

const namesOf = ({ settings }: Component): string[] => settings.flatMap(([, names]) => words(names));

/** The flags that `kubernetes.apiServer` takes. */
export const extraApiServerFlagNames = (): string[] => namesOf(API_SERVER);

const kindOf = ({ settings }: Component, name: string): Kind | undefined =>
  settings.find(([, names]) => words(names).includes(name))?.[0];

/** Returns the "expected" text of a validation error, if the setting has one. */
function settingProblem(component: Component, name: string, value: unknown): string | undefined {
  const kind = kindOf(component, name);
  if (kind !== undefined) return kind[0].safeParse(value).success ? undefined : kind[1];
  if (name.startsWith('-')) return 'a name without leading dashes';
  const isReserved = words(component.reserved).some((one) =>
    one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one,
  );
  if (isReserved) return 'no such key: zonewright depends on this setting';
  const nearest = nearestWord(name, namesOf(component));
  return `a supported ${component.what}${nearest === undefined ? '' : `; did you mean "${nearest}"?`}`;
}

type Settings = Readonly<Record<string, unknown>>;

const checkSettings =
  (component: Component) =>
  (settings: Settings, context: z.RefinementCtx): void => {
    for (const [name, value] of Object.entries(settings)) {
      const message = settingProblem(component, name, value);
      if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
    }
  };

/** Converts the scalars in a map to the types that their keys expect, so that `cpu: 1` and `maxPods: "60"` are valid. */
function withExpectedTypes(map: unknown, schemasOf: (key: string) => z.core.$ZodType[]): unknown {
  if (typeof map !== 'object' || map === null || Array.isArray(map)) return map;
  const entries = Object.entries(map).map(([key, value]: [string, unknown]) => {
    const schemas = schemasOf(key);
    if (typeof value === 'object')
      return [key, withExpectedTypes(value, (inner) => childSchemas(schemas, inner))];
    return [key, coerceScalar(schemas, value, sourceTextOf(map, key) ?? JSON.stringify(value))];
  });
  return Object.assign(map, Object.fromEntries(entries));
}

const writtenSettings = (component: Component) => ({
  read: (settings: unknown) =>
    withExpectedTypes(settings, (name) => [kindOf(component, name)?.[0] ?? z.unknown()]),
});

/** The common combinations with which a kubelet refuses to start. */
function checkKubeletCombinations(settings: Settings, context: z.RefinementCtx): void {
  const refuse = (name: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [name], message });
  const { imageGCHighThresholdPercent: high = 85, imageGCLowThresholdPercent: low = 80 } = settings;
  if (Number(low) >= Number(high))
    refuse(
      'imageGCLowThresholdPercent',
      `less than "imageGCHighThresholdPercent"; their defaults are 80 and 85`,
    );
  const withGrace = Object.keys(settings['evictionSoftGracePeriod'] ?? {});
  if (Object.keys(settings['evictionSoft'] ?? {}).some((signal) => !withGrace.includes(signal)))
    refuse('evictionSoftGracePeriod', 'a duration for each signal of "evictionSoft"');
}

export const kubeletSettingsSchema = alsoWrittenAs(
  z.record(z.string(), z.unknown()).superRefine(checkSettings(KUBELET)).superRefine(checkKubeletCombinations),
  writtenSettings(KUBELET),
)
  .optional()
  .meta({
    description:
      'Extra fields of the KubeletConfiguration, e.g. "maxPods: 60". Fields that zonewright depends on are refused. Changing it replaces the worker nodes. Default: none.',
  });

export const apiServerSettingsSchema = alsoWrittenAs(
  z.record(z.string(), z.unknown()).superRefine(checkSettings(API_SERVER)),
  writtenSettings(API_SERVER),
)
  .optional()
  .meta({
    description:
      'Extra flags of kube-apiserver without their leading dashes, e.g. "event-ttl: 2h". Lists are added to zonewright’s values, and flags that zonewright depends on are refused. Changing it replaces the directors. Default: none.',
  });
