import type { Client } from '@temporalio/client';
import { amendActs, tagActs } from './acts/amend.ts';
import { backupsActs } from './acts/backups.ts';
import { bakeActs } from './acts/bake.ts';
import type { catchUpActs } from './acts/catch-up.ts';
import { cutOffActs } from './acts/cut-off.ts';
import { environmentActs } from './acts/environment.ts';
import { instanceActs } from './acts/instances.ts';
import { leftoversActs } from './acts/leftovers.ts';
import { manifestActs } from './acts/manifests.ts';
import { planActs, planChecks, planMeans } from './acts/plans.ts';
import { revivalActs } from './acts/revival.ts';
import { scheduleActs } from './acts/schedules.ts';
import { servicesRecordActs } from './acts/services-record.ts';
import { storeActs } from './acts/store.ts';
import type { Clients } from './cloud/clients.ts';
import { fenceReader, permitsOf } from './cloud/fences.ts';
import { planStore } from './cloud/stored-plan.ts';
import { authorityEffect } from './effects/authority.ts';
import { dnsRecordsEffect, environmentNamesEffect, healthCheckEffect } from './effects/dns-records.ts';
import { elasticIpAssociationEffect, elasticIpEffect, networkInterfaceEffect } from './effects/elastic-ip.ts';
import { etcdBackupEffect, snapshotCopyEffect } from './effects/etcd-backup.ts';
import { hostEffect } from './effects/host.ts';
import { delegationSetEffect, hostedZoneEffect } from './effects/hosted-zone.ts';
import { imageEffect, imageVerificationEffect } from './effects/image.ts';
import { dataVolumeEffect, instanceEffect, instanceHaltEffect } from './effects/instance.ts';
import { loadBalancerEffect } from './effects/load-balancer.ts';
import { machineCertificatesEffect } from './effects/machine-certificates.ts';
import { networkAclEffect } from './effects/network-acl.ts';
import { instanceProfileEffect, roleEffect, type RoleSettings } from './effects/role.ts';
import { natGatewayEffect, routeEffect, routeTableEffect } from './effects/route-table.ts';
import { securityGroupEffect, securityGroupRulesEffect } from './effects/security-group.ts';
import { storeDocumentEffect, type StoreSettings } from './effects/store-document.ts';
import { internetGatewayEffect, s3EndpointEffect, subnetEffect, vpcEffect } from './effects/vpc.ts';
import { acting, looking } from './frame/act.ts';
import type { Effects, EffectSettings } from './frame/effect-types.ts';
import { activitiesOf } from './frame/effect.ts';
import { accountLooks } from './looks/account.ts';
import { adoptionLooks } from './looks/adoption.ts';
import { backupsLooks } from './looks/backups.ts';
import { dnsLooks, stillLedLooks } from './looks/dns.ts';
import { driftLooks } from './looks/drift.ts';
import { imageLooks } from './looks/images.ts';
import { renderedLooks, type storedResourceLooks } from './looks/initial-resources.ts';
import { instanceLooks, machineLooks } from './looks/machines.ts';
import { manifestLooks } from './looks/manifests.ts';
import { planLooks } from './looks/plans.ts';
import { servicesRecordLooks } from './looks/services-record.ts';
import { sweepLooks } from './looks/sweep.ts';
import type { ActivitySettings } from './settings.ts';
import type { createZoneActs, createZoneLooks, ZoneEffects } from './zone.ts';

type PkiEffects = Pick<Effects, 'authority' | 'machine-certificates'>;
type AwsEffects = Omit<Effects, keyof PkiEffects | keyof ZoneEffects>;

/** Everything that cloud credentials alone can make. A kind that is missing here does not compile. */
export const createAwsEffects = (clients: Clients, settings: StoreSettings & RoleSettings): AwsEffects => ({
  vpc: vpcEffect(clients),
  'internet-gateway': internetGatewayEffect(clients),
  subnet: subnetEffect(clients),
  'network-acl': networkAclEffect(clients),
  'elastic-ip': elasticIpEffect(clients),
  'elastic-ip-association': elasticIpAssociationEffect(clients),
  'nat-gateway': natGatewayEffect(clients),
  'route-table': routeTableEffect(clients),
  route: routeEffect(clients),
  's3-endpoint': s3EndpointEffect(clients),
  'security-group': securityGroupEffect(clients),
  'security-group-rules': securityGroupRulesEffect(clients),
  'load-balancer': loadBalancerEffect(clients),
  role: roleEffect(clients, settings),
  'instance-profile': instanceProfileEffect(clients),
  'network-interface': networkInterfaceEffect(clients),
  'data-volume': dataVolumeEffect(clients),
  instance: instanceEffect(clients),
  host: hostEffect(clients, settings),
  image: imageEffect(clients),
  'image-verification': imageVerificationEffect(clients),
  'delegation-set': delegationSetEffect(clients),
  'hosted-zone': hostedZoneEffect(clients),
  'health-check': healthCheckEffect(clients),
  'dns-records': dnsRecordsEffect(clients),
  'environment-names': environmentNamesEffect(clients),
  'store-document': storeDocumentEffect(clients, settings),
  'etcd-backup': etcdBackupEffect(clients, settings),
  'instance-halt': instanceHaltEffect(clients),
  'snapshot-copy': snapshotCopyEffect(clients, settings),
});

export const createPkiEffects = (
  clients: Clients,
  settings: StoreSettings & Pick<EffectSettings, 'pollMs'>,
): PkiEffects => ({
  authority: authorityEffect(clients, settings),
  'machine-certificates': machineCertificatesEffect(clients, settings),
});

/** What workers of the queue `aws` host. */
export function createActivities(clients: Clients, settings: ActivitySettings) {
  const effects = createAwsEffects(clients, settings);
  // Sweeps list and delete what the PKI left, which needs none of its keys.
  const swept = { ...effects, ...createPkiEffects(clients, settings) };
  const permits = permitsOf(fenceReader(clients.s3, settings.bucket));
  return {
    ...activitiesOf(effects, { ...settings, permits }),
    ...acting(createActs(clients, swept, settings), permits),
    ...looking(createLooks(clients, swept, settings)),
  };
}

/** What needs to ask Temporal itself beside the cloud; hosted with the former. */
export const createTemporalActivities = (clients: Clients, temporal: Client, settings: StoreSettings) =>
  acting(
    {
      ...cutOffActs(clients, { vpc: vpcEffect(clients), role: roleEffect(clients) }, temporal, settings),
      ...revivalActs(clients, temporal, settings),
      ...scheduleActs(clients, temporal, settings),
    },
    permitsOf(fenceReader(clients.s3, settings.bucket)),
  );

/** What workers that may read the keys of authorities host. */
export const createPkiActivities = (clients: Clients, settings: EffectSettings & StoreSettings) =>
  activitiesOf(createPkiEffects(clients, settings), {
    ...settings,
    permits: permitsOf(fenceReader(clients.s3, settings.bucket)),
  });

/** Names, inputs and results, for workflows: `import type`. */
export type Looks = ReturnType<typeof createLooks> &
  ReturnType<typeof createZoneLooks> &
  ReturnType<typeof storedResourceLooks>;
export type Acts = ReturnType<typeof createActs> &
  ReturnType<typeof createZoneActs> &
  ReturnType<typeof catchUpActs> &
  ReturnType<typeof cutOffActs> &
  ReturnType<typeof revivalActs> &
  ReturnType<typeof scheduleActs>;

/** Activities that change something and have no undo: each needs the lease of its operation. */
const createActs = (clients: Clients, effects: Partial<Effects>, settings: ActivitySettings) => ({
  ...amendActs(effects),
  ...backupsActs(clients),
  ...bakeActs(clients),
  ...environmentActs(clients),
  ...instanceActs(clients),
  ...leftoversActs(clients, effects, settings),
  ...manifestActs(clients, settings),
  ...planActs(
    planStore(clients.s3, settings.bucket),
    planMeans(clients, settings.bucket),
    planChecks(clients, settings.bucket),
  ),
  ...servicesRecordActs(clients),
  ...storeActs(clients, settings),
  ...tagActs(clients, effects),
});

/** Activities that look or wait, and change nothing. */
export const createLooks = (clients: Clients, effects: Partial<Effects>, settings: ActivitySettings) => ({
  ...accountLooks(clients),
  ...adoptionLooks(clients, effects, settings),
  ...backupsLooks(clients),
  ...dnsLooks(settings),
  ...driftLooks(clients, effects, settings),
  ...imageLooks(clients),
  ...instanceLooks(clients, settings),
  ...machineLooks(clients, settings),
  ...manifestLooks(clients),
  ...renderedLooks(clients),
  ...planLooks(planStore(clients.s3, settings.bucket)),
  ...servicesRecordLooks(clients),
  ...stillLedLooks(clients, settings),
  ...sweepLooks(clients, effects, settings),
});
