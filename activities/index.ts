import type { Client } from '@temporalio/client';
import { acting, looking } from './frame/act.ts';
import { activitiesOf } from './frame/activities-of.ts';
import { authorityEffect } from './effects/authority.ts';
import type { catchUpActs } from './acts/catch-up.ts';
import { cutOffActs } from './acts/cut-off.ts';
import { createActs } from './acts/index.ts';
import { revivalActs } from './acts/revival.ts';
import { scheduleActs } from './acts/schedules.ts';
import type { createZoneActs } from './acts/zone.ts';
import { createLooks } from './looks/index.ts';
import type { ActivitySettings } from './settings.ts';
import type { storedResourceLooks } from './looks/initial-resources.ts';
import type { createZoneLooks } from './looks/zone.ts';
import type { Clients } from './cloud/clients.ts';
import { fenceReader, permitsOf } from './cloud/fences.ts';
import { dataVolumeEffect } from './effects/data-volume.ts';
import { delegationSetEffect } from './effects/delegation-set.ts';
import { dnsRecordsEffect } from './effects/dns-records.ts';
import type { Effects, EffectSettings } from './frame/effect-types.ts';
import { elasticIpAssociationEffect } from './effects/elastic-ip-association.ts';
import { elasticIpEffect } from './effects/elastic-ip.ts';
import { environmentNamesEffect } from './effects/environment-names.ts';
import { etcdBackupEffect } from './effects/etcd-backup.ts';
import { healthCheckEffect } from './effects/health-check.ts';
import { hostEffect } from './effects/host.ts';
import { hostedZoneEffect } from './effects/hosted-zone.ts';
import { imageVerificationEffect } from './effects/image-verification.ts';
import { imageEffect } from './effects/image.ts';
import { instanceProfileEffect } from './effects/instance-profile.ts';
import { instanceHaltEffect } from './effects/instance-halt.ts';
import { instanceEffect } from './effects/instance.ts';
import { internetGatewayEffect } from './effects/internet-gateway.ts';
import { loadBalancerEffect } from './effects/load-balancer.ts';
import { machineCertificatesEffect } from './effects/machine-certificates.ts';
import { natGatewayEffect } from './effects/nat-gateway.ts';
import { networkAclEffect } from './effects/network-acl.ts';
import { networkInterfaceEffect } from './effects/network-interface.ts';
import { roleEffect, type RoleSettings } from './effects/role.ts';
import { routeTableEffect } from './effects/route-table.ts';
import { routeEffect } from './effects/route.ts';
import { s3EndpointEffect } from './effects/s3-endpoint.ts';
import { securityGroupRulesEffect } from './effects/security-group-rules.ts';
import { securityGroupEffect } from './effects/security-group.ts';
import { snapshotCopyEffect } from './effects/snapshot-copy.ts';
import { storeDocumentEffect, type StoreSettings } from './effects/store-document.ts';
import { subnetEffect } from './effects/subnet.ts';
import { vpcEffect } from './effects/vpc.ts';
import type { ZoneEffects } from './zone.ts';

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
