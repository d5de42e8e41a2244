import type { Client } from '@temporalio/client';
import { amendMutations, tagMutations } from './zone/update-mutations.ts';
import { backupsMutations } from './etcd/retention-mutations.ts';
import { bakeMutations } from './image/bake-mutations.ts';
import type { catchUpMutations } from './zone/catch-up-mutations.ts';
import { cutOffMutations } from './operation/clean-up-mutations.ts';
import { environmentMutations } from './dns/environment-mutations.ts';
import { instanceMutations } from './machine/instance-mutations.ts';
import { leftoversMutations } from './zone/sweep-mutations.ts';
import { manifestMutations } from './zone/manifest-mutations.ts';
import { planMutations, planChecks, planMeans } from './operation/plan-mutations.ts';
import { revivalMutations } from './zone/adoption-mutations.ts';
import { scheduleMutations } from './zone/schedule-mutations.ts';
import { servicesRecordMutations } from './service/record-mutations.ts';
import { storeMutations } from './store/store-mutations.ts';
import type { Clients } from './cloud/aws/clients.ts';
import { fenceReader, permitsOf } from './cloud/fences.ts';
import { planStore } from './cloud/store/plans.ts';
import { authorityHandler } from './pki/authority-handler.ts';
import { dnsRecordsHandler, environmentNamesHandler, healthCheckHandler } from './dns/record-handlers.ts';
import {
  elasticIpAssociationHandler,
  elasticIpHandler,
  networkInterfaceHandler,
} from './network/address-handlers.ts';
import { etcdBackupHandler, snapshotCopyHandler } from './etcd/backup-handlers.ts';
import { hostHandler } from './machine/host-handler.ts';
import { delegationSetHandler, hostedZoneHandler } from './dns/hosted-zone-handlers.ts';
import { imageHandler, imageVerificationHandler } from './image/image-handlers.ts';
import { dataVolumeHandler, instanceHandler, instanceHaltHandler } from './machine/instance-handlers.ts';
import { loadBalancerHandler } from './network/load-balancer-handler.ts';
import { machineCertificatesHandler } from './pki/machine-certificates-handler.ts';
import { networkAclHandler } from './network/network-acl-handler.ts';
import { instanceProfileHandler, roleHandler, type RoleSettings } from './iam/role-handlers.ts';
import { natGatewayHandler, routeHandler, routeTableHandler } from './network/routing-handlers.ts';
import { securityGroupHandler, securityGroupRulesHandler } from './network/security-group-handlers.ts';
import { storeDocumentHandler, type StoreSettings } from './store/document-handler.ts';
import {
  internetGatewayHandler,
  s3EndpointHandler,
  subnetHandler,
  vpcHandler,
} from './network/vpc-handlers.ts';
import { asMutations, asQueries } from './runtime/wrappers.ts';
import type { ResourceHandlers, HandlerSettings } from './runtime/handler-types.ts';
import { activitiesOf } from './runtime/handler-activities.ts';
import { accountQueries } from './iam/account-queries.ts';
import { adoptionQueries } from './zone/adoption-queries.ts';
import { backupsQueries } from './etcd/backup-queries.ts';
import { dnsQueries, stillLedQueries } from './dns/dns-queries.ts';
import { driftQueries } from './zone/drift-queries.ts';
import { imageQueries } from './image/image-queries.ts';
import { renderedQueries, type storedResourceQueries } from './zone/initial-resource-queries.ts';
import { instanceQueries, machineQueries } from './machine/machine-queries.ts';
import { manifestQueries } from './zone/manifest-queries.ts';
import { planQueries } from './operation/plan-queries.ts';
import { servicesRecordQueries } from './service/record-queries.ts';
import { sweepQueries } from './zone/sweep-queries.ts';
import type { ActivitySettings } from './settings.ts';
import type { createZoneMutations, createZoneQueries, ZoneHandlers } from './zone.ts';

type PkiEffects = Pick<ResourceHandlers, 'authority' | 'machine-certificates'>;
type AwsEffects = Omit<ResourceHandlers, keyof PkiEffects | keyof ZoneHandlers>;

/** Everything that cloud credentials alone can make. A kind that is missing here does not compile. */
export const createAwsHandlers = (clients: Clients, settings: StoreSettings & RoleSettings): AwsEffects => ({
  vpc: vpcHandler(clients),
  'internet-gateway': internetGatewayHandler(clients),
  subnet: subnetHandler(clients),
  'network-acl': networkAclHandler(clients),
  'elastic-ip': elasticIpHandler(clients),
  'elastic-ip-association': elasticIpAssociationHandler(clients),
  'nat-gateway': natGatewayHandler(clients),
  'route-table': routeTableHandler(clients),
  route: routeHandler(clients),
  's3-endpoint': s3EndpointHandler(clients),
  'security-group': securityGroupHandler(clients),
  'security-group-rules': securityGroupRulesHandler(clients),
  'load-balancer': loadBalancerHandler(clients),
  role: roleHandler(clients, settings),
  'instance-profile': instanceProfileHandler(clients),
  'network-interface': networkInterfaceHandler(clients),
  'data-volume': dataVolumeHandler(clients),
  instance: instanceHandler(clients),
  host: hostHandler(clients, settings),
  image: imageHandler(clients),
  'image-verification': imageVerificationHandler(clients),
  'delegation-set': delegationSetHandler(clients),
  'hosted-zone': hostedZoneHandler(clients),
  'health-check': healthCheckHandler(clients),
  'dns-records': dnsRecordsHandler(clients),
  'environment-names': environmentNamesHandler(clients),
  'store-document': storeDocumentHandler(clients, settings),
  'etcd-backup': etcdBackupHandler(clients, settings),
  'instance-halt': instanceHaltHandler(clients),
  'snapshot-copy': snapshotCopyHandler(clients, settings),
});

export const createPkiHandlers = (
  clients: Clients,
  settings: StoreSettings & Pick<HandlerSettings, 'pollMs'>,
): PkiEffects => ({
  authority: authorityHandler(clients, settings),
  'machine-certificates': machineCertificatesHandler(clients, settings),
});

/** What workers of the queue `aws` host. */
export function createActivities(clients: Clients, settings: ActivitySettings) {
  const effects = createAwsHandlers(clients, settings);
  // Sweeps list and delete what the PKI left, which needs none of its keys.
  const swept = { ...effects, ...createPkiHandlers(clients, settings) };
  const permits = permitsOf(fenceReader(clients.s3, settings.bucket));
  return {
    ...activitiesOf(effects, { ...settings, permits }),
    ...asMutations(createActs(clients, swept, settings), permits),
    ...asQueries(createQueries(clients, swept, settings)),
  };
}

/** What needs to ask Temporal itself beside the cloud; hosted with the former. */
export const createTemporalActivities = (clients: Clients, temporal: Client, settings: StoreSettings) =>
  asMutations(
    {
      ...cutOffMutations(
        clients,
        { vpc: vpcHandler(clients), role: roleHandler(clients) },
        temporal,
        settings,
      ),
      ...revivalMutations(clients, temporal, settings),
      ...scheduleMutations(clients, temporal, settings),
    },
    permitsOf(fenceReader(clients.s3, settings.bucket)),
  );

/** What workers that may read the keys of authorities host. */
export const createPkiActivities = (clients: Clients, settings: HandlerSettings & StoreSettings) =>
  activitiesOf(createPkiHandlers(clients, settings), {
    ...settings,
    permits: permitsOf(fenceReader(clients.s3, settings.bucket)),
  });

/** Names, inputs and results, for workflows: `import type`. */
export type QueryActivities = ReturnType<typeof createQueries> &
  ReturnType<typeof createZoneQueries> &
  ReturnType<typeof storedResourceQueries>;
export type MutationActivities = ReturnType<typeof createActs> &
  ReturnType<typeof createZoneMutations> &
  ReturnType<typeof catchUpMutations> &
  ReturnType<typeof cutOffMutations> &
  ReturnType<typeof revivalMutations> &
  ReturnType<typeof scheduleMutations>;

/** Activities that change something and have no undo: each needs the lease of its operation. */
const createActs = (clients: Clients, effects: Partial<ResourceHandlers>, settings: ActivitySettings) => ({
  ...amendMutations(effects),
  ...backupsMutations(clients),
  ...bakeMutations(clients),
  ...environmentMutations(clients),
  ...instanceMutations(clients),
  ...leftoversMutations(clients, effects, settings),
  ...manifestMutations(clients, settings),
  ...planMutations(
    planStore(clients.s3, settings.bucket),
    planMeans(clients, settings.bucket),
    planChecks(clients, settings.bucket),
  ),
  ...servicesRecordMutations(clients),
  ...storeMutations(clients, settings),
  ...tagMutations(clients, effects),
});

/** Activities that look or wait, and change nothing. */
export const createQueries = (
  clients: Clients,
  effects: Partial<ResourceHandlers>,
  settings: ActivitySettings,
) => ({
  ...accountQueries(clients),
  ...adoptionQueries(clients, effects, settings),
  ...backupsQueries(clients),
  ...dnsQueries(settings),
  ...driftQueries(clients, effects, settings),
  ...imageQueries(clients),
  ...instanceQueries(clients, settings),
  ...machineQueries(clients, settings),
  ...manifestQueries(clients),
  ...renderedQueries(clients),
  ...planQueries(planStore(clients.s3, settings.bucket)),
  ...servicesRecordQueries(clients),
  ...stillLedQueries(clients, settings),
  ...sweepQueries(clients, effects, settings),
});
