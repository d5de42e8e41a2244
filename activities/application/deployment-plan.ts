/** Decides how one Deployment gets from its live state to its manifest. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import {
  rollingUpdateLimits,
  whyNoTrial,
  type Deployment,
  excludesPodsOf,
  isTrial,
} from '../../domain/applications/deployment.ts';
import { objectDifferenceLines } from '../../domain/applications/difference.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { selects } from '../../domain/applications/references.ts';
import { abandonsPods } from '../../domain/applications/service-changes.ts';
import type {
  DeploymentChange,
  DeploymentTarget,
  ReleaseRequest,
} from '../../domain/applications/release.ts';
import { blockOfTemplate } from '../../domain/discovery/deployment-pods.ts';
import { isEqualJson, sha256Hex } from '../../domain/hash.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { markedNamespace } from '../../domain/services/kubernetes/namespace-marker.ts';
import { totalInstances } from '../../domain/plans/service/rollout-settings.ts';
import { unshareableClaimProblem } from '../../domain/services/spec/deployment.ts';
import { generationsOf } from '../../domain/services/state/record.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { notReadyReason, runsToCompletion } from '../../domain/zone/kubernetes/readiness.ts';
import { listStatefulSets } from '../service/stateful-sets.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';
import {
  deploymentRef,
  hasTemplate,
  listReplicaSets,
  templateHashOf,
  type ReplicaSet,
  type WantedDeployment,
  type WantedDeployments,
} from './deployments.ts';
import { markedDeployment, markerOf } from './markers.ts';
import { notesOnObject } from './notes.ts';
import { formerInstaller, predictObject, type Prediction } from './objects.ts';
import { withLiveFields, type Stay } from '../../domain/applications/way-back.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { planPartialRollback, type PartialRollback } from './rollback-plan.ts';

interface Question {
  readonly target: DeploymentTarget;
  readonly wanted: WantedDeployments;
  readonly bundle: readonly BundledObject[];
  readonly scope: ReleaseRequest['scope'];
  readonly poolsScale: ReleaseRequest['poolsScale'];
  readonly isRollback: boolean;
  readonly operation: string;
  readonly ingress: DeploymentChange['ingress'];
}

export interface PlannedDeployment {
  readonly target: DeploymentTarget;
  readonly change: DeploymentChange;
  readonly isNew: boolean;
  /** The method as it counts for the approval. */
  readonly approvedMethod: DeploymentChange['method'];
  readonly refusal?: string | undefined;
  readonly stay?: Stay | undefined;
  readonly notes: readonly string[];
  /** True if an earlier release has left a trial. */
  readonly hasTrial: boolean;
  /** The service's previous Deployment, if the new Deployment has a different name. */
  readonly replaced?: ListedObject | undefined;
}

export async function planDeployment(
  cluster: ApplicationCluster,
  question: Question,
): Promise<PlannedDeployment> {
  const { target, scope, operation } = question;
  const [marker, statefulSets, sets] = await Promise.all([
    cluster.read(markerOf(target.service)),
    listStatefulSets(cluster.clients, target.service),
    listReplicaSets(cluster, target),
  ]);
  const numbered = generationsOf(
    statefulSets.filter(({ isOurs }) => isOurs).map((one) => ({ ...one, count: one.replicas })),
  );
  const marked = markedDeployment(marker) ?? target.name;
  const namespace = markedNamespace(marker);
  const replaced =
    marked === target.name ? undefined : { ...deploymentRef({ ...target, name: marked }), digest: '' };
  const former = replaced && (await cluster.read<Deployment>(replaced));
  const elsewhere = totalInstances(numbered) + (former?.spec.replicas ?? 0);
  const hasPreStop = !target.isPublished && (await needsPreStopForIngress(cluster, question));
  const written = await question.wanted.of(hasPreStop ? { ...target, isPublished: true } : target, elsewhere);
  const { wanted, object, refusal, stay, keeps } = await predictDeployment(cluster, question, written);
  const { live, content } = wanted;
  const template = valueAt(object, 'spec.template');
  const running = sets.filter(({ spec }) => spec.replicas > 0);
  const same = sets.find(
    (one) =>
      !isTrial(one) &&
      (running.includes(one) || isEqualJson(template, live?.spec.template)) &&
      hasTemplate(one, template),
  );
  const installer = scope === 'routing' ? undefined : formerInstaller(content, live);
  const lines = [
    ...(installer === undefined ? [] : [`taken over from ${installer}`]),
    ...(live && object ? objectDifferenceLines(live, object) : []),
  ];
  const isNew = live === undefined && elsewhere === 0 && scope !== 'routing';
  const isUnchanged =
    !isNew && lines.length + numbered.length === 0 && markedDeployment(marker) === target.name;
  // The template of a paused Deployment can have changed without its pods.
  const resumesRollout =
    live?.spec.paused &&
    !valueAt(object, 'spec.paused') &&
    (valueAt(live, 'status.updatedReplicas') ?? 0) !==
      (valueAt(live, 'status.replicas') ?? live.spec.replicas);
  const keepsTemplate =
    scope === 'routing' ||
    (content.spec.paused === true && (live !== undefined || elsewhere === 0)) ||
    (live !== undefined && isEqualJson(template, live.spec.template) && !resumesRollout);
  const rollout = keepsTemplate
    ? ({ method: isUnchanged ? 'none' : 'apply', trialSize: 0 } as const)
    : await rolloutOf(cluster, question, wanted, { elsewhere, isRunning: same !== undefined });
  if (!keepsTemplate && live?.spec.paused && !resumesRollout) lines.push('spec.paused: true → (not set)');
  const change: DeploymentChange = {
    ...rollout,
    service: target.service,
    lines,
    hash: same ? templateHashOf(same) : newTemplateHash(`${operation} ${target.service}`, running),
    count: (scope === 'routing' ? live : content)?.spec.replicas ?? 0,
    formerCount: (live?.spec.replicas ?? 0) + elsewhere,
    maxUnavailable: maxUnavailableOf(content),
    numbered,
    ...(question.ingress && { ingress: question.ingress }),
    ...(hasPreStop && { hasPreStop }),
    ...(keeps && { keeps }),
  };
  // While another writer's rollout replaces the pods of the wanted version, the method changes by itself.
  const isPassing = !keepsTemplate && same !== undefined && !target.hasCanary;
  const approved = isPassing
    ? await rolloutOf(cluster, question, wanted, { elsewhere, isRunning: false })
    : rollout;
  const isTaken = marker !== undefined && namespace !== target.namespace;
  const taken = isTaken ? `service "${target.service}" runs in namespace "${namespace}"` : undefined;
  return {
    target,
    change,
    isNew,
    approvedMethod: approved.method,
    replaced,
    hasTrial: sets.some(isTrial),
    refusal: refusal ?? taken,
    stay,
    notes: notesOn(target, wanted, change),
  };
}

/** In a rollback, the wanted Deployment keeps the live values that the API server does not take back. */
async function predictDeployment(
  cluster: ApplicationCluster,
  { scope, isRollback, bundle }: Question,
  wanted: WantedDeployment,
): Promise<
  Prediction & Partial<Omit<PartialRollback, 'prediction'>> & { readonly wanted: WantedDeployment }
> {
  const { live, content } = wanted;
  const first: Prediction =
    scope === 'routing' ? { object: live } : await predictObject(cluster, wanted, live);
  if (!isRollback || live === undefined || first.refusal === undefined) return { ...first, wanted };
  const { prediction, stay, keeps } = await planPartialRollback(
    cluster,
    wanted,
    { live, reason: first.refusal },
    bundle,
  );
  return { ...prediction, stay, keeps, wanted: { ...wanted, content: withLiveFields(content, live, keeps) } };
}

/** Only an apply adds or removes the hook, so that an Ingress from kubectl does not turn `service scale` into a roll. */
async function needsPreStopForIngress(
  cluster: ApplicationCluster,
  { target, scope, ingress }: Question,
): Promise<boolean> {
  const live =
    scope === 'deployments' && cluster.access.ingress
      ? await cluster.read<Deployment>(deploymentRef(target))
      : undefined;
  return (
    live?.spec.template.spec.containers.every((one) => valueAt(one, 'lifecycle.preStop')) ??
    ingress !== undefined
  );
}

const maxUnavailableOf = (deployment: Deployment): number =>
  deployment.spec.strategy?.type === 'Recreate'
    ? (deployment.spec.replicas ?? 1)
    : rollingUpdateLimits(deployment).unavailable;

function notesOn(target: DeploymentTarget, wanted: WantedDeployment, { method }: DeploymentChange): string[] {
  const ref = deploymentRef(target);
  const problem = method === 'none' ? notReadyReason(ref, wanted.live) : undefined;
  return [
    ...(wanted.live ? notesOnObject(wanted, wanted.live) : []),
    ...(problem === undefined ? [] : [`${objectLabel(ref)} matches its manifest, but ${problem}`]),
  ];
}

/**
 * @param elsewhere how many of the service's pods this Deployment does not own, and so cannot replace one by one
 * @param isRunning whether the Deployment has pods of the wanted version, as after a rollout that got stuck
 */
async function rolloutOf(
  cluster: ApplicationCluster,
  { target, bundle, scope, poolsScale }: Question,
  { content, live, namespace }: WantedDeployment,
  { elsewhere, isRunning }: { readonly elsewhere: number; readonly isRunning: boolean },
): Promise<Pick<DeploymentChange, 'method' | 'reason' | 'trialSize'>> {
  const { replicas: count = 1, strategy } = content.spec;
  if (elsewhere > 0 && !isRunning) return { method: 'trial', trialSize: count };
  if (live === undefined) return { method: 'install', trialSize: 0 };
  const reason = isRunning
    ? 'pods of this version are running already'
    : (whyNoTrial(content, await exclusiveClaimOf(cluster, content, target.namespace, bundle)) ??
      (poolsScale ? undefined : await whyNoRoom(cluster, content, live)));
  if (reason !== undefined) return { method: 'kubernetes', reason, trialSize: 0 };
  const services = (scope === 'application' ? bundle : []).filter(
    (one) => one.content.kind === 'Service' && one.namespace === namespace && selects(one.content, content),
  );
  // Kubernetes' default of 25% limits neither a canary, which needs room for its last step, nor a trial that will serve alone.
  const isUnlimited =
    strategy?.rollingUpdate?.maxSurge === undefined &&
    (target.hasCanary || (!bundle.some(runsBesideTrial) && (await losesService(cluster, live, services))));
  return {
    method: 'trial',
    trialSize: isUnlimited ? count : Math.min(count, rollingUpdateLimits(content).surge),
  };
}

/** The release waits for such a Job, which would never start if the trial had filled the quota or the cluster. */
const runsBesideTrial = ({ content }: BundledObject): boolean =>
  runsToCompletion(content) &&
  (hookOf(content)?.events.some((event) => /^post-(upgrade|rollback)$/.test(event)) ?? true);

async function losesService(
  cluster: ApplicationCluster,
  deployment: LiveObject,
  services: readonly BundledObject[],
): Promise<boolean> {
  for (const one of services) {
    const live = await cluster.read(bundledRef(one));
    if (live && abandonsPods(live, one.content, deployment)) return true;
  }
  return false;
}

/** Detects the only case in which extra pods certainly cannot be scheduled. A running trial detects the other cases. */
async function whyNoRoom(
  cluster: ApplicationCluster,
  wanted: Deployment,
  live: Deployment,
): Promise<string | undefined> {
  if (!excludesPodsOf(wanted, live) || rollingUpdateLimits(wanted).unavailable === 0) return undefined;
  const { items } = await cluster.clients.core.listNode();
  const isFull = items.filter(({ spec }) => !spec?.unschedulable).length <= (live.spec.replicas ?? 1);
  return isFull ? 'its pods cannot share a node, and every worker node has one' : undefined;
}

async function exclusiveClaimOf(
  cluster: ApplicationCluster,
  { spec }: Deployment,
  namespace: string,
  bundle: readonly BundledObject[],
): Promise<string | undefined> {
  const kind = 'PersistentVolumeClaim';
  for (const name of spec.template.spec.volumes?.flatMap(
    (one) => one.persistentVolumeClaim?.claimName ?? [],
  ) ?? []) {
    const written = bundle.find(
      (one) => one.content.kind === kind && one.content.metadata.name === name && one.namespace === namespace,
    );
    const claim = written?.content ?? (await cluster.read({ apiVersion: 'v1', kind, name, namespace }));
    if (unshareableClaimProblem(claim?.['spec']) !== undefined) return name;
  }
  return undefined;
}

/** Picks a `pod-template-hash` whose instance numbers no running ReplicaSet uses, so that routers can tell the pods apart. */
function newTemplateHash(seed: string, running: readonly ReplicaSet[]): string {
  const taken = new Set(running.map((one) => blockOfTemplate(templateHashOf(one))));
  for (let attempt = 0; ; attempt++) {
    const hash = sha256Hex(`${seed} ${attempt}`).slice(0, 10);
    if (!taken.has(blockOfTemplate(hash))) return hash;
  }
}
