import { parseEcrImageName, ECR_PULL_ACTIONS } from '../../aws/ecr.ts';
import { backupsPrefix } from '../../etcd/backup.ts';
import { EXTERNAL_HOST_ID_FORMAT, externalHostStoreKeys } from '../../hosts.ts';
import { zoneLockDocumentKey } from '../../lock/fence.ts';
import { zoneStoreKeysOfMachine } from '../../machine-config.ts';
import { auditLogPrefix, auditObjectSuffix } from '../../store/audit-log.ts';
import { partitionOf } from '../../aws/partitions.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY, SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import { MACHINE_ROLES, type MachineRole } from '../../pki/facts.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../pki/secrets-encryption.ts';
import {
  output,
  type OutputReference,
  type WithOutputReferences,
  type PlannedStep,
  type StepName,
} from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import { storeKmsPolicyStatement } from '../../store/keys.ts';
import { controllerPolicyStatements } from '../spec/cloud-roles.ts';
import { httpsCertificatesFolder } from '../spec/https.ts';
import { renderedResourcesKey } from '../kubernetes/initial-resources.ts';
import type { ZoneLayout } from '../layout/layout.ts';

export const iamRoleStep = (role: MachineRole): StepName<'role'> => `access/role-${role}`;
export const instanceProfileStep = (role: MachineRole): StepName<'instance-profile'> =>
  `access/instance-profile-${role}`;
export const certificateAuthorityStepId = (id: string): StepName<'authority'> => `pki/${id}`;

/** The zone store folder of the zone's CAs. */
export const certificateAuthoritiesFolder = ({
  facts,
  zone,
}: {
  readonly facts: Pick<ZoneLayout['facts'], 'storePrefix'>;
  readonly zone: string;
}): string => `${facts.storePrefix}zones/${zone}/pki`;

/** The zone store key of the services CA certificate, which is not secret. */
export const servicesCaCertificateStoreKey = (
  of: Parameters<typeof certificateAuthoritiesFolder>[0],
): string => `${certificateAuthoritiesFolder(of)}/${SERVICES_AUTHORITY}/certificate.pem`;

/** An IAM role and an instance profile for each machine role. */
export const iamSteps = (layout: ZoneLayout): PlannedStep[] =>
  MACHINE_ROLES.flatMap((role): PlannedStep[] => {
    const name = `${layout.domain}-${role}`;
    return [
      {
        step: iamRoleStep(role),
        kind: 'role',
        name,
        role,
        summary: `creating IAM role ${name}`,
        plan: {
          roleName: name,
          statements: [
            ownPrefix(layout),
            storeKmsPolicyStatement({ region: layout.spec.region, bucket: layout.facts.bucket }),
            ...(STATEMENTS_BY_ROLE[role]?.(layout) ?? []),
          ],
        },
      },
      {
        step: instanceProfileStep(role),
        kind: 'instance-profile',
        name,
        role,
        summary: `creating instance profile ${name}`,
        plan: { profileName: name, roleName: output(iamRoleStep(role), 'roleName') },
      },
    ];
  });

/**
 * Lets a machine read and write only its own prefix of the zone store. For instance credentials, `aws:userid` is
 * `<role id>:<instance id>`, so no machine can access another's prefix.
 */
const ownPrefix = ({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'][number] => ({
  Effect: 'Allow',
  Action: ['s3:GetObject', 's3:PutObject'],
  Resource: [
    `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${facts.storePrefix}machines/\${aws:userid}/*`,
  ],
});

/**
 * Lets the border's Temporal worker read the zone's fencing token, to check before each mutation who holds the lock.
 */
const fence = ({ facts, spec, zone }: ZoneLayout): PlanOf<'role'>['statements'][number] => ({
  Effect: 'Allow',
  Action: ['s3:GetObject'],
  Resource: [`arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${zoneLockDocumentKey(zone)}`],
});

/**
 * Lets the border's Temporal worker upload and read etcd snapshots, to take and verify backups. It cannot list or
 * delete backups or write their records, so it has no control over which backups count as verified or are retained.
 */
const backups = ({ facts, spec, zone }: ZoneLayout): PlanOf<'role'>['statements'] => {
  const folder = `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${backupsPrefix(zone, facts.storePrefix)}`;
  return [
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:GetObjectVersion'], Resource: [`${folder}*`] },
    {
      Effect: 'Allow',
      Action: ['s3:PutObject', 's3:AbortMultipartUpload'],
      Resource: [`${folder}*/snapshot.db`],
    },
  ];
};

/** Lets a director add to the audit log. It can neither read nor delete it, nor write under another director's name. */
function auditLog({ facts, spec, zone }: ZoneLayout): PlanOf<'role'>['statements'] {
  if (!spec.kubernetes.hardened) return [];
  const keys = `${auditLogPrefix(zone, facts.storePrefix)}*${auditObjectSuffix('${aws:userid}')}`;
  const Resource = [`arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${keys}`];
  return [{ Effect: 'Allow', Action: ['s3:PutObject'], Resource }];
}

/** Lets the border read the zone's rendered Kubernetes manifests and charts, and only those that the plan names. */
function initialResources({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'] {
  const Resource = (facts.resources ?? [])
    .filter(({ stages }) => stages !== undefined)
    // Match on a prefix of each hash, so that 50 entries fit into IAM's limit of 10,240 characters.
    .map(
      ({ digest }) =>
        `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${renderedResourcesKey(`${digest.slice(0, 16)}*`)}`,
    );
  return Resource.length === 0 ? [] : [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource }];
}

/** Lets borders share the public certificates that any of them ordered, and verify the certificates of services. */
function publicCertificates(layout: ZoneLayout): PlanOf<'role'>['statements'] {
  const { facts, spec, zone } = layout;
  if (spec.https === undefined) return [];
  const arn = (key: string) => `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${key}`;
  return [
    {
      Effect: 'Allow',
      Action: ['s3:GetObject', 's3:PutObject'],
      Resource: [arn(`${httpsCertificatesFolder(zone, facts.storePrefix)}*`)],
    },
    ...servicesCaAccess(layout),
    ...(spec.https.challenge === 'dns' ? dnsChallenges(layout) : []),
  ];
}

/** Lets routers read the services CA certificate, which they use to verify TLS clients. */
const servicesCaAccess = (layout: ZoneLayout): PlanOf<'role'>['statements'] => [
  {
    Effect: 'Allow',
    Action: ['s3:GetObject'],
    Resource: [
      `arn:${partitionOf(layout.spec.region)}:s3:::${layout.facts.bucket}/${servicesCaCertificateStoreKey(layout)}`,
    ],
  },
];

/**
 * Lets the kubelet pull from the ECR repositories in `containerImages.from`, or by default from all in this account.
 */
function ecrAccess({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'] {
  const arn = (region: string, account: string, repository: string) =>
    `arn:${partitionOf(spec.region)}:ecr:${region}:${account}:repository/${repository}*`;
  const { from } = spec.containerImages;
  const known = from?.flatMap((prefix) => parseEcrImageName(prefix) ?? []);
  const Resource = known?.map(({ region, accountId, repository }) => arn(region, accountId, repository)) ?? [
    arn('*', facts.accountId, ''),
  ];
  if (Resource.length === 0) return [];
  const [token, ...taken] = ECR_PULL_ACTIONS;
  return [
    { Effect: 'Allow', Action: [token], Resource: ['*'] },
    { Effect: 'Allow', Action: taken, Resource },
  ];
}

const controllerAccess = ({ spec: { region, resources = [] }, facts: { accountId }, domain }: ZoneLayout) =>
  controllerPolicyStatements(
    resources.flatMap(({ role }) => role ?? []),
    { region, accountId },
    domain,
  );

const STATEMENTS_BY_ROLE: Readonly<
  Partial<Record<MachineRole, (layout: ZoneLayout) => PlannedPolicyStatements>>
> = {
  border: (layout) => [
    fence(layout),
    ...backups(layout),
    ...initialResources(layout),
    ...publicCertificates(layout),
    ...relayAccess(layout, output(iamRoleStep('worker'))),
  ],
  director: auditLog,
  worker: (layout) => [
    ...ecrAccess(layout),
    ...controllerAccess(layout),
    ...(layout.spec.https && layout.spec.router === 'every-node' ? servicesCaAccess(layout) : []),
  ],
};

const KEY_SUMMARIES: Readonly<Record<string, string>> = {
  [SERVICE_ACCOUNT_KEY.id]: 'creating the service account signing key',
  [SECRETS_ENCRYPTION_KEY.id]: 'creating the key that encrypts Secrets',
};

export const certificateAuthoritySteps = (layout: ZoneLayout): PlannedStep[] =>
  [
    ...AUTHORITY_IDS,
    SERVICES_AUTHORITY,
    SERVICE_ACCOUNT_KEY.id,
    ...(layout.spec.kubernetes.encryptSecrets ? [SECRETS_ENCRYPTION_KEY.id] : []),
  ].map((id) => ({
    step: certificateAuthorityStepId(id),
    kind: 'authority',
    name: `${layout.domain}-${id}`,
    summary: KEY_SUMMARIES[id] ?? `creating the ${id} CA`,
    plan: {
      bucket: layout.facts.bucket,
      prefix: certificateAuthoritiesFolder(layout),
      profile: id,
      // Use the full domain, because zones of different environments can share a name like "zone03".
      zone: layout.domain,
    },
  }));

/** Lets a border find its hosted zone and write ACME challenge records, and no other records. */
function dnsChallenges({ spec, domain }: ZoneLayout): PlanOf<'role'>['statements'] {
  const arn = (what: string) => `arn:${partitionOf(spec.region)}:route53:::${what}/*`;
  const names = [...new Set([domain, spec.https?.domain ?? domain])].map((one) => `_acme-challenge.${one}`);
  const change = 'route53:ChangeResourceRecordSets';
  return [
    { Effect: 'Allow', Action: ['route53:ListHostedZonesByName'], Resource: ['*'] },
    { Effect: 'Allow', Action: ['route53:GetChange'], Resource: [arn('change')] },
    { Effect: 'Allow', Action: ['route53:ListResourceRecordSets'], Resource: [arn('hostedzone')] },
    {
      Effect: 'Allow',
      Action: [change],
      Resource: [arn('hostedzone')],
      Condition: {
        'ForAllValues:StringEquals': {
          [`${change}RecordTypes`]: ['TXT'],
          [`${change}NormalizedRecordNames`]: names,
        },
      },
    },
  ];
}

export type PlannedPolicyStatements = Extract<
  WithOutputReferences<PlanOf<'role'>>['statements'],
  readonly unknown[]
>;

/**
 * Lets a border relay zone store requests for hosts outside EC2. It can read but not write their join invitations, and
 * can access their prefixes but not those of EC2 instances.
 */
function relayAccess(
  { spec, facts, zone }: ZoneLayout,
  workerRoleId: OutputReference<string>,
): PlannedPolicyStatements {
  if (spec.hosts === undefined) return [];
  const arn = (key: string) => `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${key}`;
  const anyHost = EXTERNAL_HOST_ID_FORMAT.prefix + '?'.repeat(EXTERNAL_HOST_ID_FORMAT.digits);
  const { invitation, claim } = externalHostStoreKeys(zone, anyHost);
  const prefixes = {
    ...workerRoleId,
    format: arn(`${zoneStoreKeysOfMachine(`{}:${anyHost}`, facts.storePrefix).prefix}*`),
  };
  const genesis = facts.genesis && {
    ...output(iamRoleStep('director')),
    format: arn(`${zoneStoreKeysOfMachine(`{}:${facts.genesis.id}`, facts.storePrefix).prefix}*`),
  };
  return [
    { Effect: 'Allow', Action: ['s3:GetObject'], Resource: [arn(invitation)] },
    {
      Effect: 'Allow',
      Action: ['s3:GetObject', 's3:PutObject'],
      Resource: [arn(claim), prefixes, ...(genesis ? [genesis] : [])],
    },
  ];
}
