/**
 * The fields of Kubernetes objects that a confined release may change. Every other field is protected, including those
 * that Kubernetes adds later.
 */
import { ownProperty } from '../input/parse.ts';
import { VERSIONED_COPY_ANNOTATION } from '../applications/bundle.ts';
import { canonicalJson } from '../hash.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { isRecord, valueAt } from '../unknown-values.ts';

/** `hardening` can be added, and not removed. */
type Verdict = 'changeable' | 'hardening' | 'protected';
type Rule = Fields | ((value: unknown, key: string) => Verdict);
/** A rule for a list applies to each item. `*` stands for the keys of a map. */
interface Fields {
  readonly [name: string]: Rule;
}

const changeable: Rule = () => 'changeable';
const each = (names: string, rule: Rule = changeable): Fields =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, rule]));
const changeableIf =
  (test: (value: unknown, key: string) => boolean): Rule =>
  (value, key) =>
    test(value, key) ? 'changeable' : 'protected';
const hardeningIf =
  (test: (value: unknown) => boolean): Rule =>
  (value) =>
    test(value) ? 'hardening' : 'protected';
const unset = changeableIf((value) => !value);

/** The prefixes on which Kubernetes, its controllers for AWS, and zonewright act. Other prefixes are the application's. */
const RESERVED_PREFIX = /(kubernetes\.io|k8s\.io|k8s\.aws|amazonaws\.com|zonewright\.dev)\//;
const HARMLESS_RESERVED_KEY =
  /^((app|cluster-autoscaler|(internal\.)?config|deployment|kubectl)\.kubernetes\.io\/|kubernetes\.io\/(change-cause|description|name)$|service\.kubernetes\.io\/topology-)/;
const OWN_KEYS: Fields = {
  '*': changeableIf(
    (_value, key) =>
      !RESERVED_PREFIX.test(key) || HARMLESS_RESERVED_KEY.test(key) || key === VERSIONED_COPY_ANNOTATION,
  ),
};
const METADATA: Fields = {
  ...each('creationTimestamp name namespace'),
  annotations: OWN_KEYS,
  labels: OWN_KEYS,
};

const SECURITY_CONTEXT: Fields = {
  ...each('fsGroup fsGroupChangePolicy'),
  ...each(
    'runAsGroup runAsUser',
    hardeningIf((id) => Number(id) > 0),
  ),
  ...each(
    'readOnlyRootFilesystem runAsNonRoot',
    hardeningIf((value) => value === true),
  ),
  ...each('appArmorProfile seccompProfile', { type: hardeningIf((type) => type === 'RuntimeDefault') }),
  allowPrivilegeEscalation: hardeningIf((value) => value === false),
  capabilities: { drop: () => 'hardening' },
  privileged: unset,
};

/** A `host` would send the kubelet to any address. */
const HANDLER: Fields = {
  ...each('exec grpc sleep'),
  httpGet: each('httpHeaders path port scheme'),
  tcpSocket: each('port'),
};

const CONTAINER: Fields = {
  ...each(`args command env envFrom image imagePullPolicy name resizePolicy restartPolicy restartPolicyRules stdin stdinOnce
    terminationMessagePath terminationMessagePolicy tty volumeDevices workingDir`),
  ...each('livenessProbe readinessProbe startupProbe', {
    ...HANDLER,
    ...each(
      'failureThreshold initialDelaySeconds periodSeconds successThreshold terminationGracePeriodSeconds timeoutSeconds',
    ),
  }),
  lifecycle: { ...each('postStart preStop', HANDLER), stopSignal: changeable },
  ports: { ...each('containerPort name protocol'), hostPort: unset },
  resources: each('limits requests'),
  securityContext: SECURITY_CONTEXT,
  volumeMounts: each('mountPath name readOnly recursiveReadOnly subPath subPathExpr'),
};

const POD: Fields = {
  ...each(`activeDeadlineSeconds dnsConfig dnsPolicy enableServiceLinks hostAliases hostname imagePullSecrets nodeSelector os
    readinessGates restartPolicy setHostnameAsFQDN shareProcessNamespace subdomain terminationGracePeriodSeconds
    topologySpreadConstraints`),
  // Each container is compared separately.
  ...each('containers initContainers'),
  ...each('hostIPC hostNetwork hostPID priorityClassName', unset),
  ...each(
    'serviceAccount serviceAccountName',
    changeableIf((name) => !name || name === 'default'),
  ),
  ...each(
    'automountServiceAccountToken hostUsers',
    hardeningIf((value) => value === false),
  ),
  affinity: {
    ...each('nodeAffinity podAffinity'),
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: changeable,
      // With other namespaces, it would keep their pods off the nodes.
      requiredDuringSchedulingIgnoredDuringExecution: each(
        'labelSelector matchLabelKeys mismatchLabelKeys topologyKey',
      ),
    },
  },
  resources: each('limits requests'),
  schedulerName: changeableIf((name) => name === 'default-scheduler'),
  securityContext: SECURITY_CONTEXT,
  volumes: {
    ...each('configMap downwardAPI emptyDir image name persistentVolumeClaim secret'),
    projected: { defaultMode: changeable, sources: each('configMap downwardAPI secret') },
  },
};

/** The pod template is compared separately. */
const WORKLOAD = each('minReadySeconds replicas revisionHistoryLimit selector template');
const JOB =
  each(`activeDeadlineSeconds backoffLimit backoffLimitPerIndex completionMode completions maxFailedIndexes parallelism
  podFailurePolicy podReplacementPolicy successPolicy suspend template ttlSecondsAfterFinished`);
const AUTOSCALER = each(
  'behavior maxReplicas metrics minReplicas scaleTargetRef targetCPUUtilizationPercentage',
);
const SERVICE = each(
  'internalTrafficPolicy publishNotReadyAddresses selector sessionAffinity sessionAffinityConfig trafficDistribution',
);

/** Namespaced kinds that grant no permission, and claim neither a host name nor a volume. */
const KINDS: Readonly<Record<string, Fields>> = {
  'v1 ConfigMap': each('binaryData data immutable'),
  'v1 Secret': {
    ...each('data immutable stringData'),
    type: changeableIf((type) => !/kubernetes\.io\/(service-account-)?token$/.test(String(type))),
  },
  'v1 Service': {
    spec: {
      ...SERVICE,
      ...each('ipFamilies ipFamilyPolicy'),
      ...each(
        'clusterIP clusterIPs',
        changeableIf((address) => !address || address === 'None'),
      ),
      ports: each('appProtocol name port protocol targetPort'),
      type: changeableIf((type) => type === 'ClusterIP'),
    },
  },
  'apps/v1 Deployment': { spec: { ...WORKLOAD, ...each('paused progressDeadlineSeconds strategy') } },
  'apps/v1 StatefulSet': {
    spec: { ...WORKLOAD, ...each('ordinals podManagementPolicy serviceName updateStrategy') },
  },
  'autoscaling/v1 HorizontalPodAutoscaler': { spec: AUTOSCALER },
  'autoscaling/v2 HorizontalPodAutoscaler': { spec: AUTOSCALER },
  'batch/v1 CronJob': {
    spec: {
      ...each(
        'concurrencyPolicy failedJobsHistoryLimit schedule startingDeadlineSeconds successfulJobsHistoryLimit suspend timeZone',
      ),
      jobTemplate: { metadata: METADATA, spec: JOB },
    },
  },
  'batch/v1 Job': { spec: JOB },
  'policy/v1 PodDisruptionBudget': {
    spec: each('maxUnavailable minAvailable selector unhealthyPodEvictionPolicy'),
  },
};

/** Any annotation can configure a load balancer, and each port is open to the outside. */
const EXPOSED_SERVICE: Fields = {
  metadata: { ...METADATA, annotations: {} },
  spec: {
    ...SERVICE,
    ports: { ...each('appProtocol name targetPort'), protocol: changeableIf((name) => name === 'TCP') },
  },
};

const isExposedService = (object: KubernetesObject): boolean =>
  object.kind === 'Service' &&
  ((valueAt(object, 'spec.type') ?? 'ClusterIP') !== 'ClusterIP' ||
    String(valueAt(object, 'spec.externalIPs') ?? '') !== '');

export const isChangeableKind = ({
  apiVersion,
  kind,
}: Pick<KubernetesObject, 'apiVersion' | 'kind'>): boolean => `${apiVersion} ${kind}` in KINDS;

export interface ProtectedSetting {
  /** Such as `spec.type: "NodePort"`. */
  readonly text: string;
  readonly isHardening: boolean;
}

function settingsIn(
  value: unknown,
  rule: Rule | undefined,
  path: readonly string[] = [],
): ProtectedSetting[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) return value.flatMap((item: unknown) => settingsIn(item, rule, path));
  if (typeof rule === 'object' && isRecord(value))
    return Object.entries(value).flatMap(([key, item]) =>
      settingsIn(item, ownProperty(rule, key) ?? rule['*'], [...path, key]),
    );
  const verdict = typeof rule === 'function' ? rule(value, path.at(-1) ?? '') : 'protected';
  if (verdict === 'changeable') return [];
  const isHardening = verdict === 'hardening';
  // Any user or group other than root is as good as another.
  const shown = isHardening && typeof value === 'number' ? 'not 0' : canonicalJson(value);
  return [{ text: `${path.join('.')}: ${shown}`, isHardening }];
}

/** Leaves out the pod template. */
export const protectedObjectSettings = (object: KubernetesObject): ProtectedSetting[] =>
  settingsIn(object, {
    ...each('apiVersion kind status'),
    metadata: METADATA,
    ...(isExposedService(object) ? EXPOSED_SERVICE : KINDS[`${object.apiVersion} ${object.kind}`]),
  });

/** Leaves out the containers. */
export const protectedPodSettings = (template: unknown): ProtectedSetting[] =>
  settingsIn(template, { metadata: METADATA, spec: POD });

export const protectedContainerSettings = (container: unknown): ProtectedSetting[] =>
  settingsIn(container, CONTAINER);
