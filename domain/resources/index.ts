import type { z } from 'zod';
import { authority } from './authority.ts';
import { dataVolume } from './data-volume.ts';
import { delegationSet } from './delegation-set.ts';
import { discoveryMember } from './discovery-member.ts';
import { disruptionBudget } from './disruption-budget.ts';
import { dnsRecords } from './dns-records.ts';
import { environmentDnsRecords } from './environment-names.ts';
import { etcdBackup } from './etcd-backup.ts';
import { elasticIp } from './elastic-ip.ts';
import { elasticIpAssociation } from './elastic-ip-association.ts';
import { etcdMember } from './etcd-member.ts';
import { etcdVoter } from './etcd-voter.ts';
import { healthCheck } from './health-check.ts';
import { externalHost } from './host.ts';
import { hostedZone } from './hosted-zone.ts';
import { image } from './image.ts';
import { imageVerification } from './image-verification.ts';
import { instanceStop } from './instance-halt.ts';
import { instance } from './instance.ts';
import { instanceProfile } from './instance-profile.ts';
import { internetGateway } from './internet-gateway.ts';
import { loadBalancer } from './load-balancer.ts';
import { machineCertificates } from './machine-certificates.ts';
import { natGateway } from './nat-gateway.ts';
import { networkAcl } from './network-acl.ts';
import { networkInterface } from './network-interface.ts';
import { node } from './node.ts';
import { nodeAdmission } from './node-admission.ts';
import { nodeCordon } from './node-cordon.ts';
import { nodeLabels } from './node-labels.ts';
import { nodeOutOfService } from './node-out-of-service.ts';
import { nodeDeregistration } from './node-withdrawal.ts';
import { role } from './role.ts';
import { route } from './route.ts';
import { routeTable } from './route-table.ts';
import { s3Endpoint } from './s3-endpoint.ts';
import { securityGroup } from './security-group.ts';
import { securityGroupRules } from './security-group-rules.ts';
import { serviceDefinition } from './service-definition.ts';
import { serviceGeneration } from './service-generation.ts';
import { serviceScaleUp } from './service-growth.ts';
import { servicePlacement } from './service-placement.ts';
import { serviceScaleDown } from './service-shrink.ts';
import { serviceTraffic } from './service-traffic.ts';
import { serviceDeregistration } from './service-withdrawal.ts';
import { snapshotCopy } from './snapshot-copy.ts';
import { storeDocument } from './store-document.ts';
import { subnet } from './subnet.ts';
import { vpc } from './vpc.ts';
import { transitAttachment } from './transit-attachment.ts';
import { vpcPeering } from './vpc-peering.ts';
import { issuerKeys } from './issuer-keys.ts';
import { builderPolicy } from './builder-policy.ts';
import { applicationRelease } from './application-release.ts';

/**
 * All resource kinds, keyed by name. IAM policies, plans, clean-up and the test harness are derived from this table.
 */
export const resources = {
  vpc,
  'internet-gateway': internetGateway,
  subnet,
  'network-acl': networkAcl,
  'elastic-ip': elasticIp,
  'elastic-ip-association': elasticIpAssociation,
  'nat-gateway': natGateway,
  'route-table': routeTable,
  'transit-attachment': transitAttachment,
  'vpc-peering': vpcPeering,
  route,
  's3-endpoint': s3Endpoint,
  'security-group': securityGroup,
  'security-group-rules': securityGroupRules,
  'load-balancer': loadBalancer,
  role,
  'instance-profile': instanceProfile,
  'builder-policy': builderPolicy,
  'network-interface': networkInterface,
  'data-volume': dataVolume,
  instance,
  host: externalHost,
  image,
  'image-verification': imageVerification,
  'delegation-set': delegationSet,
  'hosted-zone': hostedZone,
  'health-check': healthCheck,
  'dns-records': dnsRecords,
  'environment-names': environmentDnsRecords,
  authority,
  'issuer-keys': issuerKeys,
  'machine-certificates': machineCertificates,
  'store-document': storeDocument,
  node,
  'discovery-member': discoveryMember,
  'node-admission': nodeAdmission,
  'node-cordon': nodeCordon,
  'node-labels': nodeLabels,
  'node-withdrawal': nodeDeregistration,
  'node-out-of-service': nodeOutOfService,
  'etcd-member': etcdMember,
  'etcd-voter': etcdVoter,
  'disruption-budget': disruptionBudget,
  'service-placement': servicePlacement,
  'service-definition': serviceDefinition,
  'service-generation': serviceGeneration,
  'service-growth': serviceScaleUp,
  'service-withdrawal': serviceDeregistration,
  'service-shrink': serviceScaleDown,
  'service-traffic': serviceTraffic,
  'application-release': applicationRelease,
  'etcd-backup': etcdBackup,
  'instance-halt': instanceStop,
  'snapshot-copy': snapshotCopy,
} as const;

export type Kind = keyof typeof resources;
export type PlanOf<K extends Kind> = z.output<(typeof resources)[K]['plan']>;
export type RefOf<K extends Kind> = z.output<(typeof resources)[K]['ref']>;
export const kinds = Object.keys(resources) as Kind[];

/** Kinds whose activities run on the signer, the only Temporal worker that can read CA keys. */
export const PKI_KINDS = ['authority', 'machine-certificates'] as const satisfies readonly Kind[];
/** Resource kinds whose activities connect to the zone's machines, and so run on the border's Temporal worker. */
export const KINDS_HANDLED_ON_BORDER = [
  'discovery-member',
  'node',
  'node-admission',
  'node-cordon',
  'node-labels',
  'node-withdrawal',
  'node-out-of-service',
  'etcd-member',
  'etcd-voter',
  'disruption-budget',
  'service-placement',
  'service-definition',
  'service-generation',
  'service-growth',
  'service-withdrawal',
  'service-shrink',
  'service-traffic',
  'application-release',
] as const satisfies readonly Kind[];
