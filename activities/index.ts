import type { rolledNodeMutations } from './node-roll/node-mutations.ts';
import type { rollMutations } from './node-roll/roll-mutations.ts';
import type { rollQueries } from './node-roll/roll-queries.ts';
import type { Client } from '@temporalio/client';
import { controllerTagMutations } from './zone/controller-tag-mutations.ts';
import { resourceUpdateMutations, tagMutations } from './zone/update-mutations.ts';
import { recoverySetMutations } from './etcd/recovery-set-mutations.ts';
import { borderAdminQueries } from './pki/border-admin-queries.ts';
import { backupKeyMutations } from './pki/backup-key-mutations.ts';
import { replicaMutations, replicaQueries, type Replica } from './etcd/replica-mutations.ts';
import { retentionMutations } from './etcd/retention-mutations.ts';
import { bakeMutations } from './image/bake-mutations.ts';
import type { etcdReconcileMutations } from './zone/catch-up-mutations.ts';
import { cleanUpMutations } from './operation/clean-up-mutations.ts';
import { environmentMutations } from './dns/environment-mutations.ts';
import { instanceMutations } from './machine/instance-mutations.ts';
import { encryptionMutations } from './zone/encryption-mutations.ts';
import { sweepMutations } from './zone/sweep-mutations.ts';
import { manifestMutations } from './zone/zone-manifest-mutations.ts';
import {
  planMutations,
  createCompatibilityChecks,
  createPlannerDependencies,
} from './operation/plan-mutations.ts';
import { windowMutations } from './operation/window-mutations.ts';
import { adoptionMutations } from './zone/adoption-mutations.ts';
import { scheduleMutations } from './zone/schedule-mutations.ts';
import { servicesRecordMutations } from './service/record-mutations.ts';
import { storeMutations } from './store/store-mutations.ts';
import type { WorkerAwsClients } from './cloud/aws/clients.ts';
import {
  createEndedOperationCheck,
  createFencingTokenReader,
  createZoneLockCheckCache,
} from './cloud/fences.ts';
import { planStore } from './cloud/store/plans.ts';
import { authorityHandler } from './pki/authority-handler.ts';
import {
  dnsRecordsHandler,
  environmentDnsRecordsHandler,
  healthCheckHandler,
} from './dns/record-handlers.ts';
import {
  elasticIpAssociationHandler,
  elasticIpHandler,
  networkInterfaceHandler,
} from './network/address-handlers.ts';
import { etcdBackupHandler, snapshotCopyHandler } from './etcd/backup-handlers.ts';
import { externalHostHandler } from './machine/host-handler.ts';
import { delegationSetHandler, hostedZoneHandler } from './dns/hosted-zone-handlers.ts';
import { imageHandler, imageVerificationHandler } from './image/image-handlers.ts';
import { dataVolumeHandler, instanceHandler, instanceStopHandler } from './machine/instance-handlers.ts';
import { savingConsoleOnRollback } from './machine/rollback-console.ts';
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
import { guardMutationsWithZoneLock, asReadOnlyActivities } from './runtime/wrappers.ts';
import type { ResourceHandlers, HandlerSettings } from './runtime/handler-types.ts';
import { createActivitiesForResourceKinds } from './runtime/handler-activities.ts';
import { recoveryKeyQueries } from './pki/recovery-key-queries.ts';
import { recoveryMutations } from './recovery/recovery-mutations.ts';
import { recoveryQueries } from './recovery/recovery-queries.ts';
import { accountQueries } from './iam/account-queries.ts';
import { adoptionQueries } from './zone/adoption-queries.ts';
import { backupQueries } from './etcd/backup-queries.ts';
import { restoreQueries } from './etcd/restore-queries.ts';
import { rotationMutations } from './pki/rotation-mutations.ts';
import { keyQueries } from './pki/key-queries.ts';
import { dnsQueries, environmentDnsQueries } from './dns/dns-queries.ts';
import { automationQueries, driftQueries } from './zone/drift-queries.ts';
import { imageQueries } from './image/image-queries.ts';
import type { storedResourceQueries } from './zone/initial-resource-queries.ts';
import { renderedResourceQueries } from './zone/rendered-resource-queries.ts';
import { joinReportQueries } from './machine/join-report-queries.ts';
import { instanceQueries, machineQueries } from './machine/machine-queries.ts';
import { targetQueries } from './node/target-queries.ts';
import { manifestQueries } from './zone/zone-manifest-queries.ts';
import { borrowedBackupMutations } from './objects/borrowed-backup-mutations.ts';
import type { objectRestoreQueries } from './objects/restore-queries.ts';
import { objectSourceQueries } from './objects/source-queries.ts';
import { windowQueries } from './operation/window-queries.ts';
import { planQueries } from './operation/plan-queries.ts';
import { policyQueries } from './operation/policy-queries.ts';
import { servicesRecordQueries } from './service/record-queries.ts';
import { sweepQueries } from './zone/sweep-queries.ts';
import type { ActivitySettings } from './settings.ts';
import type { createZoneMutations, createZoneQueries, ZoneHandlers } from './zone.ts';
import { bundleMutations } from './pki/bundle-mutations.ts';
import { transitAttachmentHandler, vpcPeeringHandler } from './network/connection-handlers.ts';
import { issuerKeysHandler } from './pki/issuer-keys-handler.ts';
import { builderPolicyHandler } from './iam/builder-policy-handler.ts';
import { spotQueries } from './machine/spot-queries.ts';
import { pingMutations } from './etcd/ping-mutations.ts';
import { bundleQueries } from './pki/bundle-queries.ts';
import { releaseScopeQueries } from './service/release-scope-queries.ts';
import { poolQueries } from './autoscaling/pool-queries.ts';

type PkiHandlers = Pick<ResourceHandlers, 'authority' | 'machine-certificates'>;
type AwsHandlers = Omit<ResourceHandlers, keyof PkiHandlers | keyof ZoneHandlers>;

/** Creates the resource handlers that only need AWS credentials. Omitting a kind is a compile error. */
export const createAwsHandlers = (
  clients: WorkerAwsClients,
  settings: StoreSettings & RoleSettings,
): AwsHandlers => ({
  vpc: vpcHandler(clients),
  'internet-gateway': internetGatewayHandler(clients),
  subnet: subnetHandler(clients),
  'network-acl': networkAclHandler(clients),
  'elastic-ip': elasticIpHandler(clients),
  'elastic-ip-association': elasticIpAssociationHandler(clients),
  'nat-gateway': natGatewayHandler(clients),
  'route-table': routeTableHandler(clients),
  route: routeHandler(clients),
  'transit-attachment': transitAttachmentHandler(clients),
  'vpc-peering': vpcPeeringHandler(clients),
  'issuer-keys': issuerKeysHandler(clients, settings),
  's3-endpoint': s3EndpointHandler(clients),
  'security-group': securityGroupHandler(clients),
  'security-group-rules': securityGroupRulesHandler(clients),
  'load-balancer': loadBalancerHandler(clients),
  role: roleHandler(clients, settings),
  'instance-profile': instanceProfileHandler(clients),
  'builder-policy': builderPolicyHandler(clients),
  'network-interface': networkInterfaceHandler(clients),
  'data-volume': dataVolumeHandler(clients),
  instance: savingConsoleOnRollback(instanceHandler(clients), clients, settings),
  host: externalHostHandler(clients, settings),
  image: imageHandler(clients),
  'image-verification': imageVerificationHandler(clients),
  'delegation-set': delegationSetHandler(clients),
  'hosted-zone': hostedZoneHandler(clients),
  'health-check': healthCheckHandler(clients),
  'dns-records': dnsRecordsHandler(clients),
  'environment-names': environmentDnsRecordsHandler(clients),
  'store-document': storeDocumentHandler(clients, settings),
  'etcd-backup': etcdBackupHandler(clients, settings),
  'instance-halt': instanceStopHandler(clients),
  'snapshot-copy': snapshotCopyHandler(clients, settings),
});

export const createPkiHandlers = (
  clients: WorkerAwsClients,
  settings: StoreSettings & Pick<HandlerSettings, 'pollMs'>,
): PkiHandlers => ({
  authority: authorityHandler(clients, settings),
  'machine-certificates': machineCertificatesHandler(clients, settings),
});

const leaseChecks = ({ s3 }: WorkerAwsClients, { bucket }: StoreSettings) =>
  createZoneLockCheckCache(createFencingTokenReader(s3, bucket), createEndedOperationCheck(s3, bucket));

/** Creates the activities of the `aws` task queue. */
export function createActivities(clients: WorkerAwsClients, settings: ActivitySettings) {
  const handlers = createAwsHandlers(clients, settings);
  // Cleanup also lists and deletes CAs and certificates that were left behind, which needs no access to the CA keys.
  const swept = { ...handlers, ...createPkiHandlers(clients, settings) };
  const permits = leaseChecks(clients, settings);
  return {
    ...createActivitiesForResourceKinds(handlers, { ...settings, permits }),
    ...guardMutationsWithZoneLock(createMutations(clients, swept, settings), permits),
    ...asReadOnlyActivities(createAwsQueries(clients, swept, settings)),
  };
}

/** Creates the activities that also need a Temporal client. They run on the `aws` task queue too. */
export const createTemporalActivities = (
  clients: WorkerAwsClients,
  temporal: Client,
  settings: StoreSettings,
) => ({
  ...asReadOnlyActivities(automationQueries(clients, temporal, settings)),
  ...asReadOnlyActivities(poolQueries(clients, temporal, settings)),
  ...asReadOnlyActivities(policyQueries(clients, temporal, settings)),
  ...guardMutationsWithZoneLock(
    {
      ...cleanUpMutations(
        clients,
        {
          vpc: vpcHandler(clients),
          subnet: subnetHandler(clients),
          'security-group': securityGroupHandler(clients),
          role: roleHandler(clients),
        },
        temporal,
        settings,
      ),
      ...adoptionMutations(clients, temporal, settings),
      ...scheduleMutations(clients, temporal, settings),
    },
    leaseChecks(clients, settings),
  ),
});

/** Creates the activities for Temporal workers that are allowed to read CA keys. */
export const createPkiActivities = (
  clients: WorkerAwsClients,
  settings: HandlerSettings & StoreSettings & { readonly replica?: Replica | undefined },
) => {
  const permits = createZoneLockCheckCache(createFencingTokenReader(clients.s3, settings.bucket));
  return {
    ...createActivitiesForResourceKinds(createPkiHandlers(clients, settings), { ...settings, permits }),
    ...guardMutationsWithZoneLock(backupKeyMutations(clients, settings), permits),
    ...guardMutationsWithZoneLock(bundleMutations(clients, settings), permits),
    ...asReadOnlyActivities(borderAdminQueries(clients, settings)),
    ...guardMutationsWithZoneLock(rotationMutations(clients, settings), permits),
    ...asReadOnlyActivities(bundleQueries(clients, settings)),
    ...asReadOnlyActivities(keyQueries(clients, settings)),
    ...asReadOnlyActivities(recoveryKeyQueries(clients, settings)),
    ...guardMutationsWithZoneLock(replicaMutations(clients, settings), permits),
  };
};

/** Signatures of the read-only activities. Workflows import this with `import type`. */
export type QueryActivities = ReturnType<typeof createAwsQueries> &
  ReturnType<typeof createZoneQueries> &
  ReturnType<typeof objectRestoreQueries> &
  ReturnType<typeof borderAdminQueries> &
  ReturnType<typeof bundleQueries> &
  ReturnType<typeof keyQueries> &
  ReturnType<typeof automationQueries> &
  ReturnType<typeof policyQueries> &
  ReturnType<typeof poolQueries> &
  ReturnType<typeof recoveryKeyQueries> &
  ReturnType<typeof rollQueries> &
  ReturnType<typeof storedResourceQueries>;
/** Signatures of the mutations, without the lease that the operation runtime adds to their input. */
export type MutationActivities = ReturnType<typeof createMutations> &
  ReturnType<typeof createZoneMutations> &
  ReturnType<typeof etcdReconcileMutations> &
  ReturnType<typeof backupKeyMutations> &
  ReturnType<typeof bundleMutations> &
  ReturnType<typeof replicaMutations> &
  ReturnType<typeof rotationMutations> &
  ReturnType<typeof cleanUpMutations> &
  ReturnType<typeof adoptionMutations> &
  ReturnType<typeof rollMutations> &
  ReturnType<typeof rolledNodeMutations> &
  ReturnType<typeof scheduleMutations>;

/** Creates the mutations that have no undo. Each requires the calling operation's lease. */
const createMutations = (
  clients: WorkerAwsClients,
  handlers: Partial<ResourceHandlers>,
  settings: ActivitySettings,
) => ({
  ...resourceUpdateMutations(handlers),
  ...recoverySetMutations(clients),
  ...retentionMutations(clients),
  ...pingMutations(settings),
  ...recoveryMutations(clients),
  ...bakeMutations(clients),
  ...borrowedBackupMutations(clients),
  ...environmentMutations(clients),
  ...encryptionMutations(clients),
  ...instanceMutations(clients),
  ...sweepMutations(clients, handlers, settings),
  ...manifestMutations(clients, settings),
  ...planMutations(
    planStore(clients.s3, settings.bucket),
    createPlannerDependencies(clients, settings.bucket),
    createCompatibilityChecks(clients, settings.bucket),
    settings.recheck,
  ),
  ...windowMutations(clients, settings),
  ...servicesRecordMutations(clients),
  ...storeMutations(clients, settings),
  ...tagMutations(clients, handlers),
  ...controllerTagMutations(clients, handlers),
});

/** Creates the read-only activities of the `aws` task queue. */
export const createAwsQueries = (
  clients: WorkerAwsClients,
  handlers: Partial<ResourceHandlers>,
  settings: ActivitySettings,
) => ({
  ...accountQueries(clients),
  ...adoptionQueries(clients, handlers, settings),
  ...backupQueries(clients),
  ...releaseScopeQueries(clients, settings),
  ...dnsQueries(settings),
  ...driftQueries(clients, handlers, settings),
  ...imageQueries(clients, settings),
  ...instanceQueries(clients, settings),
  ...joinReportQueries(clients, settings),
  ...machineQueries(clients, settings),
  ...spotQueries(clients, settings),
  ...targetQueries(clients, settings),
  ...manifestQueries(clients),
  ...objectSourceQueries(clients),
  ...recoveryQueries(clients),
  ...renderedResourceQueries(clients),
  ...restoreQueries(clients),
  ...replicaQueries(settings),
  ...planQueries(planStore(clients.s3, settings.bucket)),
  ...windowQueries(clients, settings.bucket),
  ...servicesRecordQueries(clients),
  ...environmentDnsQueries(clients, settings),
  ...sweepQueries(clients, handlers, settings),
});
