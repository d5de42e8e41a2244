import type { Permits } from './cloud/fences.ts';
import { acting, looking } from './frame/act.ts';
import { eager } from './frame/eager.ts';
import { activitiesOf } from './frame/activities-of.ts';
import { etcdOf } from './cloud/etcd.ts';
import { createZoneActs } from './acts/zone.ts';
import { storedResourceLooks } from './looks/initial-resources.ts';
import { createZoneLooks } from './looks/zone.ts';
import type { ZoneAccess } from './zone-access.ts';
import { discoveryMemberEffect } from './effects/discovery-member.ts';
import { etcdMemberEffect } from './effects/etcd-member.ts';
import { etcdVoterEffect } from './effects/etcd-voter.ts';
import type { Effects, EffectSettings } from './frame/effect-types.ts';
import { nodeAdmissionEffect } from './effects/node-admission.ts';
import { nodeCordonEffect } from './effects/node-cordon.ts';
import { nodeLabelsEffect } from './effects/node-labels.ts';
import { nodeOutOfServiceEffect } from './effects/node-out-of-service.ts';
import { nodeWithdrawalEffect } from './effects/node-withdrawal.ts';
import { nodeEffect } from './effects/node.ts';
import type { ZONE_KINDS } from '../domain/resources/index.ts';
import { createServiceEffects } from './service-effects.ts';
import { catchUpActs } from './acts/catch-up.ts';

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
