import type { ZONE_KINDS } from '../domain/resources/index.ts';
import { backupActs } from './acts/backup.ts';
import { bootstrapActs } from './acts/bootstrap.ts';
import { catchUpActs } from './acts/catch-up.ts';
import { clusterMadeActs } from './acts/cluster-made.ts';
import { etcdActs, etcdMemberActs } from './acts/etcd.ts';
import { initialResourceActs, storedResourceActs } from './acts/initial-resources.ts';
import { nodeActs } from './acts/nodes.ts';
import { podActs } from './acts/pods.ts';
import { restoredActs } from './acts/restored.ts';
import { serviceActs } from './acts/services.ts';
import { etcdOf } from './cloud/etcd.ts';
import type { Permits } from './cloud/fences.ts';
import { disruptionBudgetEffect } from './effects/disruption-budget.ts';
import { discoveryMemberEffect, etcdMemberEffect, etcdVoterEffect } from './effects/etcd-member.ts';
import {
  nodeAdmissionEffect,
  nodeCordonEffect,
  nodeEffect,
  nodeLabelsEffect,
  nodeOutOfServiceEffect,
  nodeWithdrawalEffect,
} from './effects/node.ts';
import { serviceDefinitionEffect, servicePlacementEffect } from './effects/service-definition.ts';
import {
  serviceGenerationEffect,
  serviceGrowthEffect,
  serviceShrinkEffect,
  serviceWithdrawalEffect,
} from './effects/service-generation.ts';
import { acting, looking } from './frame/act.ts';
import { eager } from './frame/eager.ts';
import type { Effects, EffectSettings } from './frame/effect-types.ts';
import { activitiesOf } from './frame/effect.ts';
import { clusterMadeLooks } from './looks/cluster-made.ts';
import { discoveryLooks } from './looks/discovery.ts';
import { etcdMemberLooks } from './looks/etcd-members.ts';
import { healthLooks } from './looks/health.ts';
import { objectLooks, storedResourceLooks } from './looks/initial-resources.ts';
import { kubernetesLooks } from './looks/kubernetes.ts';
import { nodeLooks } from './looks/nodes.ts';
import { serviceLooks } from './looks/services.ts';
import type { GateAccess, ServicesAccess } from './services/access.ts';
import { lookingOn } from './services/changes.ts';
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
