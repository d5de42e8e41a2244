/** Compares an application with the cluster, through dry runs of the API server. It changes nothing. */
import pMap from 'p-map';
import { isBuiltIn, isJob, type BundledObject } from '../../domain/applications/bundle.ts';
import { objectDifferenceLines } from '../../domain/applications/difference.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { podSpecIn } from '../../domain/applications/references.ts';
import {
  isIncomplete,
  type ChangedWorkload,
  type HookPhase,
  type LivePlan,
  type ObjectChange,
  type ReleaseRequest,
} from '../../domain/applications/release.ts';
import { canonicalJson, isEqualJson, sha256Hex } from '../../domain/hash.ts';
import { podIssues, podNeedsOf } from '../../domain/services/spec/zone-rules.ts';
import { objectKey, podSpecSchema } from '../../domain/services/spec/deployment.ts';
import { printable, printableJson } from '../../domain/text/printable.ts';
import { apisDefinedByCrd } from '../../domain/zone/kubernetes/apis.ts';
import { jobFailureReason } from '../../domain/zone/kubernetes/readiness.ts';
import { wasAppliedForStatefulSets } from '../../domain/store/migrations/stateful-set-services.ts';
import { asActivity } from '../runtime/failures.ts';
import {
  ApplicationCluster,
  bundledRef,
  CONCURRENT_REQUESTS,
  type ApplicationAccess,
  type ApplicationRecord,
  type LiveObject,
} from './cluster.ts';
import { planDeployment, type PlannedDeployment } from './deployment-plan.ts';
import { deploymentRef, WantedDeployments } from './deployments.ts';
import { IngressReview } from './ingress-review.ts';
import { unservedField } from '../../domain/applications/unserved.ts';
import { hooksOf } from './hooks.ts';
import { noteOnOverwrittenKeys, overwrittenKeys } from './previous-secrets.ts';
import {
  HELM_RECORD_NOTE,
  noteOnUnreplacedPods,
  notesOnMissingObjects,
  notesOnObject,
  notesOnServing,
  notesOnUnreadSettings,
} from './notes.ts';
import { formerInstaller, outlastsUndo, predictObject, type Prediction } from './objects.ts';
import { indicesInScope } from './scope.ts';
import { planDeletions } from './pruning.ts';
import { Snapshots } from './snapshots.ts';
import { liftedPartitions } from './workloads.ts';
import { watchDeployment, type DeploymentWatch } from './deployment-watch.ts';
import { watchWorkload, type WorkloadWatch } from './workload-watch.ts';
import { planGuard } from './guard-plan.ts';
import { RoutesPlan } from './routes-plan.ts';
import { type RoutesCheck, checkRoutes } from './routes-check.ts';
import { INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import { chartQueries } from './chart-queries.ts';
import { withoutQuotedValues } from '../../domain/applications/concealed.ts';
import { isCreateOnly } from '../../domain/applications/charts.ts';
import { claimsProblem } from './claims.ts';
import type { ClusterClaims } from '../../domain/approvals/confined-objects.ts';
import type { ReleaseReach } from '../../domain/approvals/scope.ts';
import { withPorts } from '../../domain/applications/service-changes.ts';
import { stayText, type Stay } from '../../domain/applications/way-back.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { OutsideIngresses } from './outside-ingresses.ts';
import { refusalOf } from './refused-fields.ts';
import { planPartialRollback, podsThatStay, type PartialRollback } from './rollback-plan.ts';

export interface PlanInput {
  readonly request: ReleaseRequest;
  /** Absent for a client's plan. An operation's plan omits the diff lines, which would put the objects into its history. */
  readonly operation?: string | undefined;
}

export const applicationQueries = (access: ApplicationAccess) => ({
  ...chartQueries(access),

  'application.plan': asActivity(
    'compare the manifests with the cluster',
    async ({ request, operation }: PlanInput): Promise<LivePlan> => {
      const cluster = new ApplicationCluster(access, request.application);
      const [bundle, record] = await Promise.all([cluster.bundle(request, 'plan'), cluster.record()]);
      const compared = await new Comparison(cluster, request, bundle, record).plan(operation ?? '');
      const plan = withoutQuotedValues(compared, bundle);
      if (operation === undefined) return plan;
      const withoutLines = <T>(one: T): T => ({ ...one, lines: [] });
      return {
        ...plan,
        notes: [],
        ...unservedField([plan]),
        changes: plan.changes.map(withoutLines),
        deployments: plan.deployments.map(withoutLines),
      };
    },
  ),

  /** `service.watch`, with the permission to watch the pods of any namespace. */
  'application.watch': asActivity('watch instances', (watch: DeploymentWatch) =>
    watchDeployment(access, watch),
  ),

  /** What the undo of an operation has left, and what it has removed of other writers' changes. */
  'application.undone': asActivity(
    'read the notes of the undo',
    async ({ application, operation }: { readonly application: string; readonly operation: string }) => {
      const cluster = new ApplicationCluster(access, application);
      const lifted = await liftedPartitions(cluster, await new Snapshots(cluster, operation).all());
      return [
        ...(await cluster.notesOfUndo(operation)),
        ...lifted.map((one) => `Not put back: ${stayText(one)}`),
      ];
    },
  ),

  'application.claims': asActivity(
    'check the release against the cluster',
    async ({
      application,
      ...claims
    }: ClusterClaims & { readonly application: string }): Promise<ReleaseReach> => ({
      beyondService: await claimsProblem(new ApplicationCluster(access, application), claims),
    }),
  ),
  'application.routes': asActivity('check the routes of Ingresses', (check: RoutesCheck) =>
    checkRoutes(access, check),
  ),

  'application.watchWorkload': asActivity('watch a workload', (watch: WorkloadWatch) =>
    watchWorkload(access, watch),
  ),
});

/** A pause, a partition and a count of zero each hold back the pods of a template. */
const startsNewVersion = (live: LiveObject, wanted: unknown): boolean =>
  valueAt(live, 'spec.replicas') === 0
    ? valueAt(wanted, 'spec.replicas') !== 0
    : ['spec.template', 'spec.paused', 'spec.updateStrategy'].some(
        (path) => !isEqualJson(valueAt(live, path), valueAt(wanted, path)),
      );

class Comparison {
  readonly #cluster: ApplicationCluster;
  readonly #request: ReleaseRequest;
  /** Its Services get the ports that they keep. */
  readonly #bundle: BundledObject[];
  readonly #outside: OutsideIngresses;
  readonly #stays: Stay[] = [];
  readonly #record: ApplicationRecord;
  readonly #refusals: LivePlan['refusals'][number][] = [];
  readonly #notes: string[] = [];
  /** The bundle indices of the objects that are created, or whose change starts pods of a new version. */
  readonly #startingPods = new Set<number>();
  /** Helm's record has the old values too, so the plan then does not advise deleting it. */
  #overwritesSecrets = false;
  #ofOthers: ReturnType<ApplicationCluster['objectsOfOtherApplications']> | undefined;
  /** The APIs whose CustomResourceDefinition the release changes. */
  #redefined: ReadonlySet<string> = new Set();

  constructor(
    cluster: ApplicationCluster,
    request: ReleaseRequest,
    bundle: readonly BundledObject[],
    record: ApplicationRecord,
  ) {
    this.#cluster = cluster;
    this.#request = request;
    this.#bundle = [...bundle];
    this.#outside = new OutsideIngresses(cluster, bundle, request.isComplete ? record.objects : []);
    this.#record = record;
  }

  async plan(operation: string): Promise<LivePlan> {
    const cluster = this.#cluster;
    const request = this.#request;
    const bundle = this.#bundle;
    const indices = indicesInScope(request, bundle);
    const changes = await this.#changesOf(indices);
    const routesPlan = await RoutesPlan.read(cluster, request, bundle, {
      ...this.#record,
      objects: await this.#outside.withoutUsedServices(this.#record.objects),
    });
    const planned = await this.#planDeployments(operation, routesPlan);
    const deployments = planned.map(({ change }) => change);
    const routes = routesPlan && (await this.#planRoutes(routesPlan, deployments));
    const hooks = await this.#hooks(
      request.namespace === undefined
        ? planned.every(({ isNew }) => isNew)
        : this.#createsAll(indices, changes),
    );
    const {
      deletions: unneeded,
      kept,
      spared,
      refusals,
    } = await planDeletions(
      cluster,
      request,
      bundle,
      planned.flatMap(({ replaced }) => replaced ?? []),
    );
    const applied = indices.flatMap((at) => bundle[at] ?? []);
    const review = new IngressReview(cluster, request.scope === 'routing' ? [] : bundle, routesPlan?.table);
    const { unserved, notes: ofIngresses } = await review.findings(applied);
    const deletions = request.isRollback ? await this.#deletionsInRollback(unneeded) : unneeded;
    const stays = this.#stays.toSorted((a, b) => (a.label < b.label ? -1 : 1));
    const notes = [
      ...this.#notes
        .filter((note) => !(this.#overwritesSecrets && note.startsWith(HELM_RECORD_NOTE)))
        .toSorted(),
      ...(request.scope === 'application' ? await notesOnMissingObjects(cluster, bundle) : []),
      ...(request.isRollback ? [] : this.#notesOnUnreadSettings(indices, changes)),
      ...ofIngresses,
      ...(await notesOnServing(cluster, applied, bundle)),
    ];
    const isUnfinished =
      this.#record.operations.some((one) => one !== operation) || planned.some(({ hasTrial }) => hasTrial);
    const workloads = this.#workloadsAt(
      indices.filter((index) => isUnfinished || this.#startingPods.has(index)),
    );
    const guard = await planGuard(cluster, request, bundle, {
      changes,
      deletions,
      deployments,
      workloads,
      routes,
      routesPlan,
    });
    const approved = [
      changes,
      planned.map(({ approvedMethod, change }) => [approvedMethod, change.lines]),
      hooks,
      deletions,
      isUnfinished,
      // An Ingress that goes after the approval would take the error guard with it.
      ...deployments.flatMap(({ service, ingress }) => (ingress ? service : [])),
      ...stays.map(({ label, fields }) => [label, fields ?? []]),
    ];
    return {
      refusals: [...this.#refusals, ...refusals].toSorted((a, b) => (a.key < b.key ? -1 : 1)),
      changes,
      deployments,
      hooks,
      deletions,
      kept,
      spared,
      stays,
      ...(routes && { routes }),
      ...(unserved.length > 0 && { unserved }),
      ...(guard && { guard }),
      workloads,
      permanent: changes.filter((one) => this.#outlastsUndo(one)).map(({ label }) => label),
      isUnfinished,
      notes: [...new Set(notes)],
      digest: sha256Hex(canonicalJson(approved)),
    };
  }

  async #planDeployments(operation: string, routes: RoutesPlan | undefined): Promise<PlannedDeployment[]> {
    const cluster = this.#cluster;
    const { deployments, restart, scope, poolsScale, isRollback } = this.#request;
    const bundle = this.#bundle;
    const wanted = new WantedDeployments(cluster, bundle, restart ? 'now' : undefined);
    const shared = { wanted, bundle, operation, scope, poolsScale, isRollback };
    const planned = await pMap(
      deployments,
      async (target) =>
        planDeployment(cluster, { ...shared, target, ingress: await routes?.publicationOf(target.service) }),
      CONCURRENT_REQUESTS,
    );
    for (const { target, refusal, stay, notes } of planned) {
      if (stay) this.#stays.push(stay);
      if (refusal !== undefined) this.#refuse(deploymentRef(target), refusal);
      this.#notes.push(...notes);
    }
    return planned;
  }

  async #planRoutes(plan: RoutesPlan, deployments: LivePlan['deployments']): Promise<LivePlan['routes']> {
    const { routes, broken, notes } = await plan.outcome(deployments);
    for (const { entry, reason } of broken) this.#refuse({ ...INGRESS_SOURCES.ingresses, ...entry }, reason);
    this.#notes.push(...notes);
    return routes;
  }

  async #deletionsInRollback(unneeded: readonly ListedObject[]): Promise<ListedObject[]> {
    const deletions: ListedObject[] = [];
    for (const one of isIncomplete({ stays: this.#stays }) ? [] : unneeded) {
      const reason = await refusalOf(one.kind, this.#cluster.dryRun.remove(one));
      if (reason === undefined) deletions.push(one);
      else this.#stays.push({ label: objectLabel(one), reason });
    }
    return deletions;
  }

  /** Definitions come first, because the API server judges a custom resource by its present definition. */
  async #changesOf(indices: readonly number[]): Promise<ObjectChange[]> {
    const apisAt = (index: number): string[] =>
      apisDefinedByCrd((this.#bundle[index] as BundledObject).content);
    const compare = async (some: readonly number[]): Promise<ObjectChange[]> =>
      (await pMap(some, (index) => this.#changeOf(index), CONCURRENT_REQUESTS)).flat();
    const definitions = await compare(indices.filter((index) => apisAt(index).length > 0));
    this.#redefined = new Set(definitions.flatMap(({ index }) => apisAt(index)));
    const others = await compare(indices.filter((index) => apisAt(index).length === 0));
    return [...definitions, ...others].toSorted((a, b) => a.index - b.index);
  }

  async #changeOf(index: number): Promise<ObjectChange[]> {
    const ref = bundledRef(this.#bundle[index] as BundledObject);
    const live = await this.#cluster.read(ref);
    if (live && isCreateOnly((this.#bundle[index] as BundledObject).content)) return [];
    const ports = await this.#keepPorts(index, live);
    const one = this.#bundle[index] as BundledObject;
    const first = await predictObject(this.#cluster, one, live);
    const change = { index, label: objectLabel(ref), lines: [], ...(ports && { ports }) };
    if (isJob(ref) && live === undefined && this.#hasRun(one)) return [];
    // Only some fields of a Job can be changed, and a failed Job never runs again.
    const isReplaced = isJob(ref) && live && (first.refusal ?? jobFailureReason(ref, live)) !== undefined;
    const predicted = isReplaced ? await predictObject(this.#cluster, one, undefined) : first;
    const partial = await this.#partialRollbackOf(one, isReplaced ? undefined : live, predicted);
    if (partial && partial.stay.fields === undefined) return [];
    const prediction = partial?.prediction ?? predicted;
    this.#check(one, prediction);
    if (isReplaced) return [{ ...change, action: 'replace', uid: live.metadata.uid }];
    if (!live || startsNewVersion(live, prediction.object)) this.#startingPods.add(index);
    if (live === undefined) return [{ ...change, action: 'create' }];
    const lines = this.#linesOf(one, live, prediction);
    this.#notes.push(...notesOnObject(one, live));
    if (this.#startingPods.has(index) && !this.#request.isRollback)
      this.#notes.push(...noteOnUnreplacedPods(one));
    this.#noteOverwrittenKeys(one, live);
    if (lines.length === 0) return [];
    await this.#noteOtherOwners(ref, live);
    if (this.#request.isRollback)
      this.#stays.push(...(await podsThatStay(this.#cluster, one, live, prediction)));
    return [{ ...change, action: 'update', lines, ...(partial && { keeps: partial.keeps }) }];
  }

  async #keepPorts(index: number, live: LiveObject | undefined): Promise<ObjectChange['ports']> {
    const one = this.#bundle[index] as BundledObject;
    const { ports, kept = [], refusal } = (await this.#outside.portsToKeep(one, live)) ?? {};
    const label = objectLabel(bundledRef(one));
    this.#notes.push(...kept.map((text) => `${label} ${printable(text)}`));
    if (refusal !== undefined && this.#request.isRollback)
      this.#notes.push(`${label}: ${printable(refusal)}`);
    else if (refusal !== undefined) this.#refuse(bundledRef(one), refusal);
    this.#bundle[index] = withPorts(one, ports);
    return ports;
  }

  /** Returns `undefined` unless this is a rollback that cannot take the whole object back. New pods need their copies. */
  async #partialRollbackOf(
    one: BundledObject,
    live: LiveObject | undefined,
    prediction: Prediction,
  ): Promise<PartialRollback | undefined> {
    const reason =
      this.#request.isRollback && one.role !== 'copy' ? this.#obstacleOf(one, prediction) : undefined;
    if (reason === undefined) return undefined;
    const partial = await planPartialRollback(this.#cluster, one, { live, reason }, this.#bundle);
    // The later manifests have the object in a version that the API server serves, or have done without it.
    this.#stays.push(prediction.lacks === 'kind' ? { label: partial.stay.label, reason } : partial.stay);
    return partial;
  }

  #notesOnUnreadSettings(indices: readonly number[], changes: readonly ObjectChange[]): string[] {
    const changesData = ({ lines }: ObjectChange): boolean =>
      lines.some((line) => /^(data|binaryData)\b/.test(line));
    return notesOnUnreadSettings(
      indices.filter((index) => !this.#startingPods.has(index)).flatMap((index) => this.#bundle[index] ?? []),
      changes.filter(changesData).flatMap(({ index }) => this.#bundle[index] ?? []),
    );
  }

  #noteOverwrittenKeys(one: BundledObject, live: LiveObject): void {
    const manifests = { bundle: this.#bundle, isRollback: this.#request.isRollback };
    const keys = overwrittenKeys(one, live, manifests);
    if (keys.length === 0) return;
    this.#overwritesSecrets = true;
    this.#notes.push(noteOnOverwrittenKeys(this.#cluster, one, keys, manifests));
  }

  async #noteOtherOwners(ref: Parameters<typeof objectKey>[0], { metadata }: LiveObject): Promise<void> {
    for (const one of await (this.#ofOthers ??= this.#cluster.objectsOfOtherApplications()))
      if (objectKey(one) === objectKey({ ...ref, namespace: metadata.namespace ?? one.namespace }))
        this.#notes.push(
          `${objectLabel(ref)} also belongs to application "${one.application}", and this release overwrites it`,
        );
  }

  #workloadsAt(indices: readonly number[]): ChangedWorkload[] {
    return indices
      .map((index) => bundledRef(this.#bundle[index] as BundledObject))
      .filter(({ apiVersion }) => apiVersion === 'apps/v1')
      .map((ref) => ({ ...ref, label: objectLabel(ref) }));
  }

  #outlastsUndo({ index, action }: ObjectChange): boolean {
    const one = this.#bundle[index] as BundledObject;
    const isNamed = action === 'create' && one.role !== 'copy' && one.content.kind !== 'Namespace';
    return isNamed && outlastsUndo(one, this.#bundle);
  }

  #linesOf({ content }: BundledObject, live: LiveObject, { object }: Prediction): string[] {
    const installer = formerInstaller(content, live);
    return [
      ...(installer === undefined ? [] : [`taken over from ${installer}`]),
      ...(wasAppliedForStatefulSets(live) ? ['becomes part of the application'] : []),
      ...(object ? objectDifferenceLines(live, object) : ['the API server cannot show its changes yet']),
    ];
  }

  /** False if the release takes over workloads or Services, whose installation hooks have run already. */
  #createsAll(indices: readonly number[], changes: readonly ObjectChange[]): boolean {
    const created = new Set(changes.filter(({ action }) => action === 'create').map(({ index }) => index));
    return indices.every((index) => {
      const { content } = this.#bundle[index] as BundledObject;
      return created.has(index) || !/^(StatefulSet|DaemonSet|CronJob|Service)$/.test(content.kind);
    });
  }

  /** Kubernetes can delete a Job that has finished. */
  #hasRun(job: BundledObject): boolean {
    const key = objectKey(bundledRef(job));
    return [...this.#record.objects, ...this.#request.formerObjects].some(
      (one) => one.digest === job.digest && objectKey(one) === key,
    );
  }

  /** Hooks belong to a new version of the manifests. A repair, a restart or a new image runs none. */
  async #hooks(isFirst: boolean): Promise<LivePlan['hooks']> {
    const { scope, bundle, isRollback } = this.#request;
    const record = this.#record;
    const action = isRollback ? 'rollback' : isFirst && record.bundle === undefined ? 'install' : 'upgrade';
    const isDue =
      scope === 'application' && (bundle !== record.bundle || (isRollback && record.operations.length > 0));
    const phase = async (event: string): Promise<HookPhase> => {
      const { objects, stages } = hooksOf(isDue ? this.#bundle : [], event);
      for (const one of objects) {
        this.#check(one, await predictObject(this.#cluster, one, undefined));
        const live = one.content.kind === 'Secret' && (await this.#cluster.read(bundledRef(one)));
        if (live) this.#noteOverwrittenKeys(one, live);
      }
      return { event, labels: objects.map((one) => objectLabel(bundledRef(one))), stages: stages.length };
    };
    return { before: await phase(`pre-${action}`), after: await phase(`post-${action}`) };
  }

  /** Why the API server does not take the object. */
  #obstacleOf({ content, namespace }: BundledObject, { refusal, lacks }: Prediction): string | undefined {
    const api = `${content.apiVersion}/${content.kind}`;
    if (lacks === 'kind' && !this.#defines(api))
      return `the API server does not serve this kind in ${content.apiVersion}`;
    if (lacks === 'namespace' && content.metadata.namespace !== undefined && !this.#creates(namespace))
      return `namespace "${namespace}" does not exist`;
    return this.#redefined.has(api) ? undefined : refusal;
  }

  #check(one: BundledObject, prediction: Prediction): void {
    const ref = bundledRef(one);
    const { content } = one;
    const obstacle = this.#obstacleOf(one, prediction);
    if (obstacle !== undefined) this.#refuse(ref, obstacle);
    const pods = isBuiltIn(content) ? podSpecSchema.safeParse(podSpecIn(content)).data : undefined;
    for (const { path, value, expected } of pods
      ? podIssues('pods', podNeedsOf(pods), this.#request.rules)
      : [])
      this.#refuse(ref, `${path}: ${printableJson(value)}, expected ${expected}`);
  }

  #defines(api: string): boolean {
    return this.#bundle.some(({ content }) => apisDefinedByCrd(content).includes(api));
  }

  #creates(namespace: string): boolean {
    return (
      this.#request.namespace === namespace ||
      this.#request.deployments.some((one) => one.namespace === namespace) ||
      this.#bundle.some(({ content }) => content.kind === 'Namespace' && content.metadata.name === namespace)
    );
  }

  #refuse(ref: Parameters<typeof objectKey>[0], reason: string): void {
    this.#refusals.push({ key: objectKey(ref), label: objectLabel(ref), reason });
  }
}
