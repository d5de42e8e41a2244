import type { KINDS_HANDLED_ON_BORDER } from '../domain/resources/index.ts';
import { backupMutations } from './etcd/backup-mutations.ts';
import { withAdminAccess } from './zone/admin-access.ts';
import { etcdReconcileMutations } from './zone/catch-up-mutations.ts';
import { clusterResourceMutations } from './zone/cluster-resource-mutations.ts';
import { etcdHealthMutations, etcdMemberMutations } from './etcd/member-mutations.ts';
import { storedResourceMutations } from './zone/initial-resource-mutations.ts';
import { drainMutations } from './node/drain-mutations.ts';
import { probePodMutations } from './node/probe-pod-mutations.ts';
import { restartMutations } from './node/restart-mutations.ts';
import { restoreMutations } from './etcd/restore-mutations.ts';
import { etcdUpkeepMutations } from './etcd/upkeep-mutations.ts';
import { etcdUpkeepQueries } from './etcd/upkeep-queries.ts';
import { secretMutations } from './etcd/secret-mutations.ts';
import { clusterKeyMutations, clusterKeyQueries } from './pki/cluster-mutations.ts';
import { routerMutations } from './service/router-mutations.ts';
import { routeMutations } from './routes/route-mutations.ts';
import { serviceMutations } from './service/service-mutations.ts';
import { etcdAccessLookup } from './cloud/etcd/client.ts';
import type { ZoneLockCheckFactory } from './cloud/fences.ts';
import { disruptionBudgetHandler } from './service/disruption-budget-handler.ts';
import { discoveryMemberHandler, etcdMemberHandler, etcdVoterHandler } from './etcd/member-handlers.ts';
import {
  nodeAdmissionHandler,
  nodeHandler,
  nodeLabelsHandler,
  nodeOutOfServiceHandler,
} from './node/node-handlers.ts';
import { serviceDefinitionHandler, servicePlacementHandler } from './service/definition-handlers.ts';
import {
  serviceGenerationHandler,
  serviceScaleUpHandler,
  serviceScaleDownHandler,
  serviceDeregistrationHandler,
} from './service/rollout-handlers.ts';
import { guardMutationsWithZoneLock, asReadOnlyActivities } from './runtime/wrappers.ts';
import { withFastPolling } from './runtime/polling.ts';
import type { ResourceHandlers, HandlerSettings } from './runtime/handler-types.ts';
import { createActivitiesForResourceKinds } from './runtime/handler-activities.ts';
import { clusterResourceQueries } from './zone/cluster-resource-queries.ts';
import { discoveryQueries } from './service/discovery-queries.ts';
import { etcdMemberQueries } from './etcd/member-queries.ts';
import { removedApiQueries } from './zone/removed-api-queries.ts';
import { healthQueries } from './zone/health-queries.ts';
import { kubernetesObjectQueries, storedResourceQueries } from './zone/initial-resource-queries.ts';
import { controlPlaneQueries } from './node/control-plane-queries.ts';
import { nodeQueries } from './node/node-queries.ts';
import { taintMutations } from './node/taint-mutations.ts';
import { workloadQueries } from './node/workload-queries.ts';
import { objectRestoreMutations } from './objects/restore-mutations.ts';
import { objectRestoreQueries } from './objects/restore-queries.ts';
import { userObjectQueries } from './objects/user-object-queries.ts';
import { serviceAnswerQueries } from './service/answer-queries.ts';
import { serviceQueries } from './service/service-queries.ts';
import { withRetryOnServiceChanges } from './service/watch-changes.ts';
import type { ZoneConnectionSettings } from './zone-access.ts';
import { serviceTrafficHandler } from './service/traffic.ts';
import { drainUndoHandler, serialCordonHandler } from './node/drain-handlers.ts';
import type { ApplicationAccess } from './application/cluster.ts';
import type { MetricGateAccess } from './service/access.ts';
import { applicationMutations } from './application/release-mutations.ts';
import { applicationQueries } from './application/plan-queries.ts';
import { applicationReleaseHandler } from './application/release-handler.ts';
import { demandQueries } from './autoscaling/demand-queries.ts';
import { ingressQueries } from './ingress/ingress-queries.ts';

/** Handlers that must run inside the zone. Kept out of `index.ts`, because their libraries cost a worker 40 MB. */
export type ZoneHandlers = Pick<ResourceHandlers, (typeof KINDS_HANDLED_ON_BORDER)[number]>;

export const createZoneHandlers = (
  { kubernetes, etcd, discovery, readDelivered }: ZoneConnectionSettings,
  settings: Pick<HandlerSettings, 'pollMs'>,
): ZoneHandlers => {
  const clusters = etcdAccessLookup({ kubernetes: etcd, discovery });
  return {
    'discovery-member': discoveryMemberHandler(discovery),
    node: nodeHandler(kubernetes, settings),
    'node-admission': nodeAdmissionHandler(kubernetes, settings),
    'node-cordon': serialCordonHandler({ kubernetes, discovery }, settings),
    'node-labels': nodeLabelsHandler(kubernetes, settings),
    'node-withdrawal': drainUndoHandler({ kubernetes, discovery }),
    'node-out-of-service': nodeOutOfServiceHandler(kubernetes, settings),
    'etcd-member': etcdMemberHandler(clusters),
    'etcd-voter': etcdVoterHandler(clusters, settings),
    ...createServiceHandlers({ kubernetes, discovery, readDelivered }, settings),
  };
};

/** Creates the activities of a zone's Temporal worker. */
export const createZoneActivities = (
  access: ZoneConnectionSettings,
  settings: HandlerSettings & { readonly permits: ZoneLockCheckFactory },
) => {
  const handlers = createZoneHandlers(access, settings);
  const all = {
    ...withAdminAccess(
      access,
      (given) => createActivitiesForResourceKinds(createZoneHandlers(given, settings), settings),
      settings.permits,
    ),
    ...guardMutationsWithZoneLock(
      { ...withAdminAccess(access, createZoneMutations), ...etcdReconcileMutations(handlers, settings) },
      settings.permits,
    ),
    ...asReadOnlyActivities(
      withAdminAccess(access, (given) => ({
        ...createZoneQueries(given),
        ...objectRestoreQueries(given.kubernetes, given.backups),
        ...storedResourceQueries(given.kubernetes, given.backups.s3),
      })),
    ),
  };
  return {
    ...all,
    'apiserver.ready': withFastPolling(all['apiserver.ready']),
    'components.ready': withFastPolling(all['components.ready']),
    'node.create': withFastPolling(all['node.create']),
    'node-admission.create': withFastPolling(all['node-admission.create']),
    'node.ready': withFastPolling(all['node.ready']),
    'pod.answers': withFastPolling(all['pod.answers']),
  };
};

/** Creates the mutations that run on a zone's Temporal worker. */
export const createZoneMutations = ({
  kubernetes,
  etcd,
  discovery,
  backups,
  resourceSecrets,
  readDelivered,
  router,
}: ZoneConnectionSettings) => ({
  ...applicationMutations({ kubernetes, discovery, readDelivered }),
  ...backupMutations(etcd, backups, kubernetes),
  ...clusterKeyMutations(kubernetes),
  ...clusterResourceMutations(kubernetes),
  ...etcdHealthMutations(etcd),
  ...etcdMemberMutations(etcdAccessLookup({ kubernetes: etcd, discovery })),
  ...etcdUpkeepMutations(etcdAccessLookup({ kubernetes: etcd, discovery })),
  ...drainMutations({ kubernetes, discovery }),
  ...objectRestoreMutations(kubernetes, backups),
  ...probePodMutations(kubernetes),
  ...restartMutations(kubernetes),
  ...restoreMutations(etcd),
  ...routeMutations({ kubernetes, discovery, router }),
  ...routerMutations(discovery),
  ...secretMutations(kubernetes, etcd),
  ...serviceMutations({ kubernetes, discovery }),
  ...taintMutations(kubernetes),
  ...storedResourceMutations(kubernetes, backups.s3, resourceSecrets),
});

/** Creates the read-only activities that connect to a zone's machines, and so run on its Temporal worker. */
export function createZoneQueries({
  kubernetes,
  etcd,
  discovery,
  gateSecret,
  readDelivered,
  ingress,
  resolveName,
  router,
}: Omit<ZoneConnectionSettings, 'backups'> & MetricGateAccess) {
  const healthChecks = {
    ...discoveryQueries(discovery, ingress !== undefined),
    ...etcdMemberQueries(etcdAccessLookup({ kubernetes: etcd, discovery })),
    ...etcdUpkeepQueries(etcdAccessLookup({ kubernetes: etcd, discovery })),
    ...controlPlaneQueries(kubernetes),
  };
  return {
    ...healthChecks,
    ...applicationQueries({ kubernetes, discovery, readDelivered, ingress, resolveName, router }),
    ...clusterKeyQueries(kubernetes),
    ...clusterResourceQueries(kubernetes),
    ...demandQueries(kubernetes),
    ...healthQueries({ kubernetes, discovery, servesIngresses: ingress !== undefined }, healthChecks),
    ...ingressQueries({ kubernetes, discovery, ingress }),
    ...kubernetesObjectQueries(kubernetes),
    ...nodeQueries(kubernetes),
    ...removedApiQueries(kubernetes),
    ...userObjectQueries(kubernetes),
    ...workloadQueries(kubernetes),
    ...serviceAnswerQueries(),
    ...serviceQueries({ kubernetes, discovery, gateSecret }),
  };
}

/** Creates the handlers for the resources that make up a service. */
export const createServiceHandlers = (
  access: ApplicationAccess,
  settings: Pick<HandlerSettings, 'pollMs'>,
) => ({
  'application-release': withRetryOnServiceChanges(access, applicationReleaseHandler(access)),
  'disruption-budget': disruptionBudgetHandler(access),
  'service-placement': servicePlacementHandler(access.kubernetes),
  'service-traffic': serviceTrafficHandler(access),
  'service-definition': serviceDefinitionHandler(access),
  'service-generation': withRetryOnServiceChanges(access, serviceGenerationHandler(access, settings)),
  'service-growth': withRetryOnServiceChanges(access, serviceScaleUpHandler(access, settings)),
  'service-withdrawal': withRetryOnServiceChanges(access, serviceDeregistrationHandler(access, settings)),
  'service-shrink': withRetryOnServiceChanges(access, serviceScaleDownHandler(access, settings)),
});
