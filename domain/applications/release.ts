/** The request that a release sends to a border, and the plan that the border returns after comparing it with the cluster. */
import type { PoolPlacement } from '../zone/kubernetes/pod-fit.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import type { ListedObject } from '../resources/service-objects.ts';
import type { ZoneRules } from '../services/spec/zone-rules.ts';
import type { PodTemplate } from '../services/spec/deployment.ts';
import type { CountOrPercentage } from '../services/spec/strategy.ts';
import type { Generation } from '../services/state/record.ts';
import type { PlannedGuard } from '../services/health/route-guard.ts';
import type { RegistryMap } from '../registry-map.ts';
import type { ObjectRef } from '../zone/kubernetes/initial-resources.ts';
import type { UnservedIngress } from './unserved.ts';
import type { Port } from './service-changes.ts';
import type { FieldPath, Stay } from './way-back.ts';

export interface DeploymentName {
  readonly service: string;
  readonly name: string;
  readonly namespace: string;
}

/** What a service's spec adds to its Deployment in the bundle. */
export interface DeploymentTarget extends DeploymentName {
  readonly version: string;
  /** By container. */
  readonly images: Readonly<Record<string, string>>;
  /** Absent if the Kubernetes manifest leaves the count to an autoscaler or a user. */
  readonly replicas?: number | undefined;
  /** Set if `replicas` applies only when the Deployment is created. */
  readonly keepsCount?: true | undefined;
  /** How many pods the service has in the zone that is being replaced. */
  readonly inheritedCount?: number | undefined;
  readonly port: number;
  readonly isPublished: boolean;
  readonly isStatic: boolean;
  /** Makes `maxSurge` default to 100% for the trial. Batches set it too. */
  readonly hasCanary: boolean;
  readonly maxSurge?: CountOrPercentage | undefined;
  readonly maxUnavailable?: CountOrPercentage | undefined;
  /** Set if the bundle has no Deployment, because the service ran as StatefulSets. */
  readonly template?: PodTemplate | undefined;
}

export interface RemovedDeployment extends DeploymentName {
  /** The objects that no other Deployment of the application uses. */
  readonly objects: readonly ListedObject[];
}

export interface ReleaseRequest {
  readonly application: string;
  /** Absent if the release only removes Deployments. */
  readonly bundle?: string | undefined;
  readonly mapRegistry?: RegistryMap;
  /** What is applied: all objects, only the Deployments and their copies, or only what routers need. */
  readonly scope: 'application' | 'deployments' | 'routing';
  readonly deployments: readonly DeploymentTarget[];
  readonly removed: readonly RemovedDeployment[];
  /** Set if the manifests have no Deployment: the application's namespace, which is created if it is missing. */
  readonly namespace?: string;
  /** True if the release covers every Deployment of the application, and so may delete what its manifests lack. */
  readonly isComplete: boolean;
  /** The objects of the services that change from StatefulSets to Deployments now. */
  readonly formerObjects: readonly ListedObject[];
  /** By `sharingKey`, the objects that stay because services that still run as StatefulSets use them. */
  readonly sharedObjects?: readonly string[];
  readonly restart: boolean;
  readonly isRollback: boolean;
  readonly rules: ZoneRules;
  /** Set if a trial without room may get new nodes. A rollback does not wait for them. */
  readonly poolsScale?: true;
}

export interface ObjectChange {
  /** The object's index in the bundle. */
  readonly index: number;
  readonly action: 'create' | 'update' | 'replace';
  readonly label: string;
  /** The UID of the object to replace. */
  readonly uid?: string;
  /** One line for each field that changes. They never hold a value of a Secret. */
  readonly lines: readonly string[];
  /** In a rollback, the fields that keep their live values. */
  readonly keeps?: readonly FieldPath[];
  /** The ports of a Service, if it keeps some for an Ingress outside the manifests. */
  readonly ports?: readonly Port[];
}

export interface DeploymentChange extends Pick<ObjectChange, 'keeps'> {
  readonly service: string;
  /**
   * `apply`: the pod template stays. `install`: no pod runs yet. `trial`: the new version runs beside the Deployment
   * first. `kubernetes`: the Deployment gets the new template at once.
   */
  readonly method: 'none' | 'apply' | 'install' | 'trial' | 'kubernetes';
  /** Why there is no trial. */
  readonly reason?: string | undefined;
  readonly lines: readonly string[];
  /** The `pod-template-hash` of the wanted version. */
  readonly hash: string;
  readonly count: number;
  readonly formerCount: number;
  readonly trialSize: number;
  /** The Deployment's `maxUnavailable`, in pods. */
  readonly maxUnavailable: number;
  /** The StatefulSets that the Deployment replaces. */
  readonly numbered: readonly Generation[];
  /** Set if Ingresses lead to its pods. `port` is a port of the pods behind a route that works. */
  readonly ingress?: { readonly routes: readonly string[]; readonly port?: number } | undefined;
  /** Set if its pods get the `preStop` sleep of a published service because of an Ingress. */
  readonly hasPreStop?: true;
}

/** A route of an Ingress that a release affects. */
export interface PlannedRoute {
  /** `<namespace>/<name>` */
  readonly ingress: string;
  readonly key: string;
  /** True if the route works now, or takes the place of a route that does. */
  readonly mustWork: boolean;
  readonly getsNoSyntheticRequests?: boolean;
}

export interface HookPhase {
  /** Such as `pre-upgrade`. */
  readonly event: string;
  readonly labels: readonly string[];
  readonly stages: number;
}

export interface ChangedWorkload extends ObjectRef {
  readonly label: string;
}

export interface LivePlan {
  /** What the API server or the zone's rules refuse, by `objectKey`. */
  readonly refusals: readonly { readonly key: string; readonly label: string; readonly reason: string }[];
  readonly changes: readonly ObjectChange[];
  readonly deployments: readonly DeploymentChange[];
  readonly hooks: { readonly before: HookPhase; readonly after: HookPhase };
  readonly deletions: readonly ListedObject[];
  /** The objects that have left the manifests, but stay because they may hold data. */
  readonly kept: readonly string[];
  /** The objects that have left the manifests, but stay for a reason that the cluster gives. */
  readonly spared: readonly { readonly label: string; readonly reason: string }[];
  /** The workloads that get new pods, apart from the rolled services. */
  readonly workloads: readonly ChangedWorkload[];
  /** The objects that the release creates and an undo leaves, because they may hold data. */
  readonly permanent?: readonly string[];
  readonly routes?: readonly PlannedRoute[];
  /** The application's Ingresses with hosts that will not answer. */
  readonly unserved?: readonly UnservedIngress[];
  /** Absent if the application has no route that works. */
  readonly guard?: PlannedGuard;
  /** What a rollback cannot take back. */
  readonly stays: readonly Stay[];
  /** True if an earlier release was kept or terminated. */
  readonly isUnfinished: boolean;
  readonly notes: readonly string[];
  /** Covers all that is changed, but not the numbers of pods, which an autoscaler may change at any time. */
  readonly digest: string;
}

/** A release that has been approved. */
export interface Release extends ReleaseRequest {
  readonly operation: string;
  readonly startedAt: string;
  /** The pools that can grow, and how long a trial's unschedulable pods wait for their nodes. Absent if no pool scales. */
  readonly newNodes?: { readonly pools: readonly PoolPlacement[]; readonly waitMs: number };
  readonly live: Pick<LivePlan, 'changes' | 'deployments' | 'deletions' | 'isUnfinished' | 'stays'>;
}

export const changesCluster = ({ changes, deployments, hooks, deletions, isUnfinished }: LivePlan): boolean =>
  isUnfinished ||
  changes.length + deletions.length + hooks.before.stages + hooks.after.stages > 0 ||
  deployments.some(({ method }) => method !== 'none');

/** True if a rollback leaves a part of the later version running. It then deletes nothing, and fails at its end. */
export const isIncomplete = ({ stays }: Pick<LivePlan, 'stays'>): boolean =>
  stays.some(({ keepsVersion }) => keepsVersion);

export const startsNewPods = ({ method }: DeploymentChange): boolean =>
  method !== 'none' && method !== 'apply';

/** The hash that a user approves. It equals the plan's hash unless the plan releases an application. */
export const hashWithLivePlans = (hash: string, lives: readonly Pick<LivePlan, 'digest'>[]): string =>
  lives.length === 0 ? hash : sha256Hex(canonicalJson([hash, lives.map(({ digest }) => digest)]));

/** A plan must not replace the bundle of a running release, so a border receives them under different names. */
export const deliveryName = (application: string, purpose: 'plan' | 'release'): string =>
  `${purpose}_${application}`;
