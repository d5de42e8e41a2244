import type { Client } from '@temporalio/client';
import { amendActs, tagActs } from './zone/update-mutations.ts';
import { backupsActs } from './etcd/retention-mutations.ts';
import { bakeActs } from './image/bake-mutations.ts';
import type { catchUpActs } from './zone/catch-up-mutations.ts';
import { cutOffActs } from './operation/clean-up-mutations.ts';
import { environmentActs } from './dns/environment-mutations.ts';
import { instanceActs } from './machine/instance-mutations.ts';
import { leftoversActs } from './zone/sweep-mutations.ts';
import { manifestActs } from './zone/manifest-mutations.ts';
import { planActs, planChecks, planMeans } from './operation/plan-mutations.ts';
import { revivalActs } from './zone/adoption-mutations.ts';
import { scheduleActs } from './zone/schedule-mutations.ts';
import { servicesRecordActs } from './service/record-mutations.ts';
import { storeActs } from './store/store-mutations.ts';
import type { Clients } from './cloud/aws/clients.ts';
import { fenceReader, permitsOf } from './cloud/fences.ts';
import { planStore } from './cloud/store/plans.ts';
import { authorityEffect } from './pki/authority-handler.ts';
import { dnsRecordsEffect, environmentNamesEffect, healthCheckEffect } from './dns/record-handlers.ts';
import {
  elasticIpAssociationEffect,
  elasticIpEffect,
  networkInterfaceEffect,
} from './network/address-handlers.ts';
import { etcdBackupEffect, snapshotCopyEffect } from './etcd/backup-handlers.ts';
import { hostEffect } from './machine/host-handler.ts';
import { delegationSetEffect, hostedZoneEffect } from './dns/hosted-zone-handlers.ts';
import { imageEffect, imageVerificationEffect } from './image/image-handlers.ts';
import { dataVolumeEffect, instanceEffect, instanceHaltEffect } from './machine/instance-handlers.ts';
import { loadBalancerEffect } from './network/load-balancer-handler.ts';
import { machineCertificatesEffect } from './pki/machine-certificates-handler.ts';
import { networkAclEffect } from './network/network-acl-handler.ts';
import { instanceProfileEffect, roleEffect, type RoleSettings } from './iam/role-handlers.ts';
import { natGatewayEffect, routeEffect, routeTableEffect } from './network/routing-handlers.ts';
import { securityGroupEffect, securityGroupRulesEffect } from './network/security-group-handlers.ts';
import { storeDocumentEffect, type StoreSettings } from './store/document-handler.ts';
import { internetGatewayEffect, s3EndpointEffect, subnetEffect, vpcEffect } from './network/vpc-handlers.ts';
import { acting, looking } from './runtime/wrappers.ts';
import type { Effects, EffectSettings } from './runtime/handler-types.ts';
import { activitiesOf } from './runtime/handler-activities.ts';
import { accountLooks } from './iam/account-queries.ts';
import { adoptionLooks } from './zone/adoption-queries.ts';
import { backupsLooks } from './etcd/backup-queries.ts';
import { dnsLooks, stillLedLooks } from './dns/dns-queries.ts';
import { driftLooks } from './zone/drift-queries.ts';
import { imageLooks } from './image/image-queries.ts';
import { renderedLooks, type storedResourceLooks } from './zone/initial-resource-queries.ts';
import { instanceLooks, machineLooks } from './machine/machine-queries.ts';
import { manifestLooks } from './zone/manifest-queries.ts';
import { planLooks } from './operation/plan-queries.ts';
import { servicesRecordLooks } from './service/record-queries.ts';
import { sweepLooks } from './zone/sweep-queries.ts';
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
