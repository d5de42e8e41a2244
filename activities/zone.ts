import type { ZONE_KINDS } from '../domain/resources/index.ts';
import { backupActs } from './etcd/backup-mutations.ts';
import { bootstrapActs } from './zone/bootstrap-mutations.ts';
import { catchUpActs } from './zone/catch-up-mutations.ts';
import { clusterMadeActs } from './zone/cluster-resource-mutations.ts';
import { etcdActs, etcdMemberActs } from './etcd/member-mutations.ts';
import { initialResourceActs, storedResourceActs } from './zone/initial-resource-mutations.ts';
import { nodeActs } from './node/drain-mutations.ts';
import { podActs } from './node/probe-pod-mutations.ts';
import { restoredActs } from './etcd/restore-mutations.ts';
import { serviceActs } from './service/service-mutations.ts';
import { etcdOf } from './cloud/etcd/client.ts';
import type { Permits } from './cloud/fences.ts';
import { disruptionBudgetEffect } from './service/disruption-budget-handler.ts';
import { discoveryMemberEffect, etcdMemberEffect, etcdVoterEffect } from './etcd/member-handlers.ts';
import {
  nodeAdmissionEffect,
  nodeCordonEffect,
  nodeEffect,
  nodeLabelsEffect,
  nodeOutOfServiceEffect,
  nodeWithdrawalEffect,
} from './node/node-handlers.ts';
import { serviceDefinitionEffect, servicePlacementEffect } from './service/definition-handlers.ts';
import {
  serviceGenerationEffect,
  serviceGrowthEffect,
  serviceShrinkEffect,
  serviceWithdrawalEffect,
} from './service/rollout-handlers.ts';
import { acting, looking } from './runtime/wrappers.ts';
import { eager } from './runtime/polling.ts';
import type { Effects, EffectSettings } from './runtime/handler-types.ts';
import { activitiesOf } from './runtime/handler-activities.ts';
import { clusterMadeLooks } from './zone/cluster-resource-queries.ts';
import { discoveryLooks } from './service/discovery-queries.ts';
import { etcdMemberLooks } from './etcd/member-queries.ts';
import { healthLooks } from './zone/health-queries.ts';
import { objectLooks, storedResourceLooks } from './zone/initial-resource-queries.ts';
import { kubernetesLooks } from './node/control-plane-queries.ts';
import { nodeLooks } from './node/node-queries.ts';
import { serviceLooks } from './service/service-queries.ts';
import type { GateAccess, ServicesAccess } from './service/access.ts';
import { lookingOn } from './service/watch-changes.ts';
import type { ZoneAccess } from './zone-access.ts';

/** Kinds that only a machine of the zone can make. Apart from the others: their libraries take 40 MB of a worker. */
export type ZoneEffects = Pick<Effects, (typeof ZONE_KINDS)[number]>;

export const createZoneEffects = (
  { kubernetes, etcd, discovery }: ZoneAccess,
  settings: Pick<EffectSettings, 'pollMs'>,
): ZoneEffects => {
  const clusters = etcdOf({ kubernetes: etcd, discovery });
  return {
    'discovery-member': discoveryMemberEffect(discovery),
    node: nodeEffect(kubernetes, settings),
    'node-admission': nodeAdmissionEffect(kubernetes, settings),
    'node-cordon': nodeCordonEffect(kubernetes, settings),
    'node-labels': nodeLabelsEffect(kubernetes, settings),
    'node-withdrawal': nodeWithdrawalEffect(kubernetes),
    'node-out-of-service': nodeOutOfServiceEffect(kubernetes, settings),
    'etcd-member': etcdMemberEffect(clusters),
    'etcd-voter': etcdVoterEffect(clusters, settings),
    ...createServiceEffects({ kubernetes, discovery }, settings),
  };
};

/** What the worker of a zone hosts. */
export const createZoneActivities = (
  access: ZoneAccess,
  settings: EffectSettings & { readonly permits: Permits },
) => {
  const effects = createZoneEffects(access, settings);
  const all = {
    ...activitiesOf(effects, settings),
    ...acting({ ...createZoneActs(access), ...catchUpActs(effects, settings) }, settings.permits),
    ...looking({ ...createZoneLooks(access), ...storedResourceLooks(access.kubernetes, access.backups.s3) }),
  };
  return { ...all, 'node.ready': eager(all['node.ready']), 'pod.answers': eager(all['pod.answers']) };
};

/** Acts on what runs in a zone, which its own worker does. */
export const createZoneActs = ({ kubernetes, etcd, discovery, backups, resourceSecrets }: ZoneAccess) => ({
  ...backupActs(etcd, backups),
  ...bootstrapActs(kubernetes),
  ...clusterMadeActs(kubernetes),
  ...etcdActs(etcd),
  ...etcdMemberActs(etcdOf({ kubernetes: etcd, discovery })),
  ...initialResourceActs(kubernetes),
  ...nodeActs({ kubernetes, discovery }),
  ...podActs(kubernetes),
  ...restoredActs(etcd),
  ...serviceActs({ kubernetes, discovery }),
  ...storedResourceActs(kubernetes, backups.s3, resourceSecrets),
});

/** Looks that dial machines of a zone, and so run on its own worker. */
export function createZoneLooks({
  kubernetes,
  etcd,
  discovery,
  gateSecret,
}: Omit<ZoneAccess, 'backups'> & GateAccess) {
  const gates = {
    ...discoveryLooks(discovery),
    ...etcdMemberLooks(etcdOf({ kubernetes: etcd, discovery })),
    ...kubernetesLooks(kubernetes),
  };
  return {
    ...gates,
    ...clusterMadeLooks(kubernetes),
    ...healthLooks(kubernetes, gates),
    ...objectLooks(kubernetes),
    ...nodeLooks(kubernetes),
    ...serviceLooks({ kubernetes, discovery, gateSecret }),
  };
}

/** What a service consists of, as the worker of its zone makes and unmakes it. */
export const createServiceEffects = (access: ServicesAccess, settings: Pick<EffectSettings, 'pollMs'>) => ({
  'disruption-budget': disruptionBudgetEffect(access),
  'service-placement': servicePlacementEffect(access.kubernetes),
  'service-definition': serviceDefinitionEffect(access),
  'service-generation': lookingOn(access, serviceGenerationEffect(access, settings)),
  'service-growth': lookingOn(access, serviceGrowthEffect(access, settings)),
  'service-withdrawal': lookingOn(access, serviceWithdrawalEffect(access, settings)),
  'service-shrink': lookingOn(access, serviceShrinkEffect(access, settings)),
});
