import { ecrRegistry, PULLING } from '../../aws/ecr.ts';
import { backupsPrefix } from '../../etcd/backup.ts';
import { HOST_ID, hostKeys } from '../../hosts.ts';
import { fenceKey } from '../../lock/fence.ts';
import { machineKeys } from '../../machine-config.ts';
import { partitionOf } from '../../aws/partitions.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY, SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import { ROLES, type MachineRole } from '../../pki/facts.ts';
import { output, type Output, type Planned, type PlannedStep, type StepName } from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import { storeKeys } from '../../store/keys.ts';
import { cloudStatements } from '../spec/cloud-roles.ts';
import { httpsFolder } from '../spec/https.ts';
import { renderedKey } from '../kubernetes/initial-resources.ts';
import type { ZoneLayout } from '../layout/layout.ts';

export const roleStep = (role: MachineRole): StepName<'role'> => `access/role-${role}`;
export const profileStep = (role: MachineRole): StepName<'instance-profile'> =>
  `access/instance-profile-${role}`;
export const authorityStep = (id: string): StepName<'authority'> => `pki/${id}`;

/** Folder of the zone's authorities in the zone store. */
export const authoritiesFolder = ({
  facts,
  zone,
}: {
  readonly facts: Pick<ZoneLayout['facts'], 'storePrefix'>;
  readonly zone: string;
}): string => `${facts.storePrefix}zones/${zone}/pki`;

/** Certificate of the authority that signs for services; nothing secret. */
export const servicesAuthorityKey = (of: Parameters<typeof authoritiesFolder>[0]): string =>
  `${authoritiesFolder(of)}/${SERVICES_AUTHORITY}/certificate.pem`;

/** An IAM role and an instance profile for each role of machine. */
export const accessSteps = (layout: ZoneLayout): PlannedStep[] =>
  ROLES.flatMap((role): PlannedStep[] => {
    const name = `${layout.domain}-${role}`;
    return [
      {
        step: roleStep(role),
        kind: 'role',
        name,
        role,
        summary: `creating IAM role ${name}`,
        plan: {
          roleName: name,
          statements: [
            ownPrefix(layout),
            storeKeys({ region: layout.spec.region, bucket: layout.facts.bucket }),
            ...(OF_ROLE[role]?.(layout) ?? []),
          ],
        },
      },
      {
        step: profileStep(role),
        kind: 'instance-profile',
        name,
        role,
        summary: `creating instance profile ${name}`,
        plan: { profileName: name, roleName: output(roleStep(role), 'roleName') },
      },
    ];
  });

/**
 * A machine reads and writes below its own prefix of the zone store and does nothing else: `aws:userid` is
 * `<role id>:<instance id>` for the credentials of an instance, so no machine can reach another's.
 */
const ownPrefix = ({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'][number] => ({
  Effect: 'Allow',
  Action: ['s3:GetObject', 's3:PutObject'],
  Resource: [
    `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${facts.storePrefix}machines/\${aws:userid}/*`,
  ],
});

/** The zone's worker, on its border, looks before each effect whether the operation still holds the zone. */
const fence = ({ facts, spec, zone }: ZoneLayout): PlanOf<'role'>['statements'][number] => ({
  Effect: 'Allow',
  Action: ['s3:GetObject'],
  Resource: [`arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${fenceKey(zone)}`],
});

/**
 * The zone's worker on the border makes and proves backups. It cannot delete any, nor list what there is, nor write down
 * anything about them: what counts as a backup, what was proven of it and which are kept is said by others.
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

/** The border reads what it applies: exactly the documents that the plan names. */
function initialResources({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'] {
  const Resource = (facts.resources ?? [])
    .filter(({ stages }) => stages !== undefined)
    // By the start of each hash, so that 50 entries leave room in IAM's 10,240 characters.
    .map(
      ({ digest }) =>
        `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${renderedKey(`${digest.slice(0, 16)}*`)}`,
    );
  return Resource.length === 0 ? [] : [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource }];
}

/** A border has the keys of public names at once, whichever ordered them, and knows services by their certificates. */
function publicCertificates(layout: ZoneLayout): PlanOf<'role'>['statements'] {
  const { facts, spec, zone } = layout;
  if (spec.https === undefined) return [];
  const arn = (key: string) => `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${key}`;
  return [
    {
      Effect: 'Allow',
      Action: ['s3:GetObject', 's3:PutObject'],
      Resource: [arn(`${httpsFolder(zone, facts.storePrefix)}*`)],
    },
    ...knownServices(layout),
    ...(spec.https.challenge === 'dns' ? dnsChallenges(layout) : []),
  ];
}

/** What speaks TLS to routers is known by this; nothing secret. */
const knownServices = (layout: ZoneLayout): PlanOf<'role'>['statements'] => [
  {
    Effect: 'Allow',
    Action: ['s3:GetObject'],
    Resource: [
      `arn:${partitionOf(layout.spec.region)}:s3:::${layout.facts.bucket}/${servicesAuthorityKey(layout)}`,
    ],
  },
];

/** The kubelet pulls what the zone may run and ECR has; where there is no rule, what this account has. */
function pulls({ facts, spec }: ZoneLayout): PlanOf<'role'>['statements'] {
  const arn = (region: string, account: string, repository: string) =>
    `arn:${partitionOf(spec.region)}:ecr:${region}:${account}:repository/${repository}*`;
  const { from } = spec.containerImages;
  const known = from?.flatMap((prefix) => ecrRegistry(prefix) ?? []);
  const Resource = known?.map(({ region, accountId, repository }) => arn(region, accountId, repository)) ?? [
    arn('*', facts.accountId, ''),
  ];
  if (Resource.length === 0) return [];
  const [token, ...taken] = PULLING;
  return [
    { Effect: 'Allow', Action: [token], Resource: ['*'] },
    { Effect: 'Allow', Action: taken, Resource },
  ];
}

const ofControllers = ({ spec: { region, resources = [] }, facts: { accountId }, domain }: ZoneLayout) =>
  cloudStatements(
    resources.flatMap(({ role }) => role ?? []),
    { region, accountId },
    domain,
  );

const OF_ROLE: Readonly<Partial<Record<MachineRole, (layout: ZoneLayout) => Statements>>> = {
  border: (layout) => [
    fence(layout),
    ...backups(layout),
    ...initialResources(layout),
    ...publicCertificates(layout),
    ...relayAccess(layout, output(roleStep('worker'))),
  ],
  worker: (layout) => [
    ...pulls(layout),
    ...ofControllers(layout),
    ...(layout.spec.https && layout.spec.router === 'every-node' ? knownServices(layout) : []),
  ],
};

export const authoritySteps = (layout: ZoneLayout): PlannedStep[] =>
  [...AUTHORITY_IDS, SERVICES_AUTHORITY, SERVICE_ACCOUNT_KEY.id].map((id) => ({
    step: authorityStep(id),
    kind: 'authority',
    name: `${layout.domain}-${id}`,
    summary:
      id === SERVICE_ACCOUNT_KEY.id ? 'making the key of service accounts' : `making the ${id} authority`,
    plan: {
      bucket: layout.facts.bucket,
      prefix: authoritiesFolder(layout),
      profile: id,
      // The domain, not "zone03": it is what tells the authorities of zones apart.
      zone: layout.domain,
    },
  }));

/** Which hosted zone it is, a border asks Route 53; there it writes what an authority looks for, and nothing else. */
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

export type Statements = Extract<Planned<PlanOf<'role'>>['statements'], readonly unknown[]>;

/** A border reads invitations and cannot write one; it reaches the prefixes of its zone's hosts, and that of no instance. */
function relayAccess({ spec, facts, zone }: ZoneLayout, workerRoleId: Output<string>): Statements {
  if (spec.hosts === undefined) return [];
  const arn = (key: string) => `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${key}`;
  const anyHost = HOST_ID.prefix + '?'.repeat(HOST_ID.digits);
  const { invitation, claim } = hostKeys(zone, anyHost);
  const prefixes = {
    ...workerRoleId,
    format: arn(`${machineKeys(`{}:${anyHost}`, facts.storePrefix).prefix}*`),
  };
  return [
    { Effect: 'Allow', Action: ['s3:GetObject'], Resource: [arn(invitation)] },
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:PutObject'], Resource: [arn(claim), prefixes] },
  ];
}
