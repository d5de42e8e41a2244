/** Finds what the route guard needs to know about a release: its published services, and the outages that it can cause. */
import pMap from 'p-map';
import type { BundledObject } from '../../domain/applications/bundle.ts';
import { whyObjectIsClaimed } from '../../domain/applications/deletion.ts';
import { outageOf, type Replacement } from '../../domain/applications/outages.ts';
import { mapAt, selects } from '../../domain/applications/references.ts';
import {
  startsNewPods,
  type DeploymentName,
  type LivePlan,
  type ReleaseRequest,
} from '../../domain/applications/release.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import {
  publishedRoute,
  type GuardedRoute,
  type PlannedGuard,
} from '../../domain/services/health/route-guard.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressState } from '../ingress/state.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { bundledRef, CONCURRENT_REQUESTS, type ApplicationCluster, type LiveObject } from './cluster.ts';
import { deploymentRef } from './deployments.ts';
import type { RoutesPlan } from './routes-plan.ts';

type Changes = Pick<LivePlan, 'changes' | 'deletions' | 'deployments' | 'workloads'> & {
  readonly routes: LivePlan['routes'];
};

interface Workload extends BundledObject {
  readonly label: string;
  readonly live: LiveObject | undefined;
}

/** The objects whose `spec` the release changes. */
const changedSpecs = ({ changes }: Changes, bundle: readonly BundledObject[]): BundledObject[] =>
  changes
    .filter(({ action, lines }) => action !== 'update' || lines.some((line) => line.startsWith('spec')))
    .flatMap(({ index }) => bundle[index] ?? []);

export async function planGuard(
  cluster: ApplicationCluster,
  request: ReleaseRequest,
  bundle: readonly BundledObject[],
  { routesPlan, ...live }: Changes & { readonly routesPlan: RoutesPlan | undefined },
): Promise<PlannedGuard | undefined> {
  // Scaling is no release, and may stop a service on purpose.
  const changesMore = request.scope === 'application' && live.changes.length + live.deletions.length > 0;
  if (request.scope === 'routing' || !(changesMore || live.deployments.some(startsNewPods))) return undefined;
  const workloads = await readWorkloads(cluster, bundle);
  const changed = changedSpecs(live, bundle);
  const routes = [
    ...(routesPlan?.guardedRoutes(live.routes ?? [], changed) ?? []),
    ...(await publishedRoutes(cluster, workloads)),
  ];
  if (routes.length === 0) return undefined;
  const replacements = workloads.flatMap((one) => replacementOf(one, request, bundle, live) ?? []);
  const stopped = replacements.find(({ count, formerCount }) => count === 0 && formerCount > 0);
  const changesNetwork = changed.some(({ content }) => ['Service', 'NetworkPolicy'].includes(content.kind));
  const withdrawn = live.deletions.filter((one) =>
    one.kind === 'Ingress'
      ? routesPlan?.passesRouteOn(one)
      : one.apiVersion === 'v1' && one.kind === 'Service' && !routesPlan?.usesService(one),
  );
  const withdrawnServices = await removedButSelected(cluster, request, bundle);
  return {
    routes,
    ...(withdrawn.length > 0 && { withdrawn }),
    ...(withdrawnServices.length > 0 && { withdrawnServices }),
    outages: replacements.flatMap((one) => outageOf(one, routesPlan?.leadsTo(one.content) === true) ?? []),
    ...(stopped && { stopped: stopped.label }),
    ...(changesNetwork && { changesNetwork }),
  };
}

async function removedButSelected(
  cluster: ApplicationCluster,
  { removed }: ReleaseRequest,
  bundle: readonly BundledObject[],
): Promise<string[]> {
  const ifSelected = async (name: DeploymentName): Promise<string[]> => {
    const beside = bundle.flatMap(({ namespace, content }) => (namespace === name.namespace ? content : []));
    const stays = beside.some(({ kind, metadata }) => kind === 'Deployment' && metadata.name === name.name);
    const live = stays ? undefined : await cluster.read(deploymentRef(name));
    if (live === undefined || whyObjectIsClaimed(live)) return [];
    return beside.some((one) => one.kind === 'Service' && selects(one, live)) ? [name.service] : [];
  };
  return (await pMap(removed, ifSelected, CONCURRENT_REQUESTS)).flat();
}

const readWorkloads = (cluster: ApplicationCluster, bundle: readonly BundledObject[]): Promise<Workload[]> =>
  pMap(
    bundle.filter(({ content }) => content.apiVersion === 'apps/v1'),
    async (one) => ({
      ...one,
      label: objectLabel(bundledRef(one)),
      live: await cluster.read(bundledRef(one)),
    }),
    CONCURRENT_REQUESTS,
  );

/** Includes the services that the release leaves out, because they can depend on the others. */
async function publishedRoutes(
  cluster: ApplicationCluster,
  workloads: readonly Workload[],
): Promise<GuardedRoute[]> {
  const { definitions, instancesOf } = await withDiscoveryEtcd(cluster.access.discovery, readIngressState);
  return workloads
    .map(({ live }) => String(mapAt(live, 'spec.template.metadata.labels')[SERVICE_LABEL]))
    .filter(
      (service) => (definitions.get(service)?.scheme ?? 'tcp') !== 'tcp' && instancesOf(service).length > 0,
    )
    .map(publishedRoute);
}

/** Returns `undefined` for a workload that the release leaves alone. */
function replacementOf(
  { label, content, namespace, live }: Workload,
  request: ReleaseRequest,
  bundle: readonly BundledObject[],
  { deployments, workloads = [] }: Changes,
): Replacement | undefined {
  const at = request.deployments.findIndex(
    ({ name, namespace: own }) =>
      content.kind === 'Deployment' && name === content.metadata.name && own === namespace,
  );
  const change = deployments[at];
  const formerCount = change?.formerCount ?? (live ? Number(valueAt(live, 'spec.replicas') ?? 1) : 0);
  const count = change?.count ?? Number(valueAt(content, 'spec.replicas') ?? Math.max(1, formerCount));
  const isReplaced = change ? startsNewPods(change) : workloads.some((one) => one.label === label);
  const isStopped =
    count === 0 && formerCount > 0 && (change !== undefined || request.scope === 'application');
  const services = bundle
    .filter(
      (one) => one.content.kind === 'Service' && one.namespace === namespace && selects(one.content, content),
    )
    .map((one) => one.content);
  const isUsed = services.length > 0 || request.deployments[at]?.isPublished || change?.ingress;
  if (!isUsed || !(isReplaced || isStopped)) return undefined;
  return {
    label,
    namespace,
    content,
    services,
    count,
    formerCount,
    change,
    isPublished: request.deployments[at]?.isPublished === true,
  };
}
