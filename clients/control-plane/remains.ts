/** Lists what zonewright has left in the account, in the order in which it can be deleted. */
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { paginateDescribeVpcs } from '@aws-sdk/client-ec2';
import { DescribeKeyCommand, NotFoundException } from '@aws-sdk/client-kms';
import { isAccessDenied } from '../../connections/aws.ts';
import { collectPages } from '../../connections/pagination.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { tokenIssuerBucket, tokenIssuerProviderArn } from '../../domain/aws/token-issuer.ts';
import { STACK_NAME } from '../../domain/iam/account-stack.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { findHostedZoneId } from '../../planning/account/delegation.ts';
import { listImages, listOrphanedSnapshots } from '../../planning/images/catalog.ts';
import { listDelegationSets } from '../../planning/zones/naming.ts';
import { bucketStatus } from '../setup/account.ts';
import { waitForStableStack } from '../setup/change-set.ts';
import type { ControlPlaneAccount } from './installer.ts';
import type { Remaining } from '../../domain/control-plane/results.ts';

export async function listRemains(account: ControlPlaneAccount): Promise<Remaining[]> {
  const lists = [vpcs, images, dns, issuer, stack, buckets, key].map(async (list) => list(account));
  return (await Promise.all(lists)).flat();
}

export const remainsText = (remains: readonly Remaining[]): string =>
  remains.length === 0
    ? 'The control plane is gone, and nothing unused remains.'
    : [
        'The control plane is gone. This remains in the account; to leave for good, delete it in this order:',
        ...remains.map(({ what, ids, howToDelete }) => `${what}: ${ids.join(', ')}\n  ${howToDelete}`),
      ].join('\n');

const awsCli = ({ context: { aws } }: ControlPlaneAccount): string =>
  `aws --region ${aws.region}${aws.profile === undefined ? '' : ` --profile '${aws.profile}'`}`;

async function vpcs({ aws, context }: ControlPlaneAccount): Promise<Remaining[]> {
  const Filters = [{ Name: `tag:${TAG_PREFIX}environment`, Values: [context.environment.name] }];
  const found = await collectPages(
    paginateDescribeVpcs({ client: aws.ec2 }, { Filters }),
    ({ Vpcs }) => Vpcs,
  );
  return found.map(({ VpcId = '' }) => ({
    what: 'VPC of an interrupted operation',
    ids: [VpcId],
    howToDelete: 'terminate its instances, and delete it in the VPC console',
  }));
}

async function images(account: ControlPlaneAccount): Promise<Remaining[]> {
  const found = await listImages(account.aws);
  // Installing and deleting the control plane need no permission to list snapshots.
  const orphans = await listOrphanedSnapshots(account.aws, found).catch((error: unknown) => {
    if (isAccessDenied(error)) return [];
    throw error;
  });
  return [
    ...found.map(({ id, snapshots }) => ({
      what: 'image and its snapshots',
      ids: [id, ...snapshots],
      howToDelete: `zonewright image rm ${id}`,
    })),
    ...orphans.map((id) => ({
      what: 'snapshot of a deleted image',
      ids: [id],
      howToDelete: `${awsCli(account)} ec2 delete-snapshot --snapshot-id ${id}`,
    })),
  ];
}

async function dns(account: ControlPlaneAccount): Promise<Remaining[]> {
  const { aws, context, caller } = account;
  const { domain } = context.environment;
  const hostedZone = await findHostedZoneId(aws, domain);
  return [
    ...(await listDelegationSets(aws, caller.accountId)).map(({ id }) => ({
      what: 'Route 53 delegation set',
      ids: [id],
      howToDelete: `${awsCli(account)} route53 delete-reusable-delegation-set --id ${id}`,
    })),
    ...(hostedZone === undefined ? [] : [hostedZone]).map((id) => ({
      what: `hosted zone of ${domain}`,
      ids: [id],
      howToDelete: `if nothing else uses it, remove its NS records from the parent domain, then: ${awsCli(account)} route53 delete-hosted-zone --id ${id}`,
    })),
  ];
}

/** The provider goes first: while it exists, the next owner of the bucket's name could sign tokens. */
async function issuer(account: ControlPlaneAccount): Promise<Remaining[]> {
  const { aws, bucket, context, caller } = account;
  const name = tokenIssuerBucket(bucket);
  if ((await bucketStatus(aws, name, caller.accountId)) !== 'own') return [];
  const provider = tokenIssuerProviderArn({ bucket, region: context.aws.region }, caller.accountId);
  return [
    {
      what: 'IAM identity provider',
      ids: [provider],
      howToDelete: `${awsCli(account)} iam delete-open-id-connect-provider --open-id-connect-provider-arn ${provider}`,
    },
    {
      what: 'bucket of that provider',
      ids: [name],
      howToDelete: `${awsCli(account)} s3 rb --force s3://${name}`,
    },
  ];
}

async function stack(account: ControlPlaneAccount): Promise<Remaining[]> {
  const cloudFormation = new CloudFormationClient(awsConnectionOf(account.context));
  if (
    (await waitForStableStack(cloudFormation, STACK_NAME).finally(() => cloudFormation.destroy())) ===
    undefined
  )
    return [];
  return [
    {
      what: 'CloudFormation stack with the IAM roles and policies',
      ids: [STACK_NAME],
      howToDelete: `${awsCli(account)} cloudformation delete-stack --stack-name ${STACK_NAME}`,
    },
  ];
}

function buckets(account: ControlPlaneAccount): Remaining[] {
  const { bucket, replica } = account.context.store;
  const store = {
    what: "bucket with the backups, the records, and the control plane's last settings and database",
    ids: [bucket],
    howToDelete: `empty it in the S3 console, which also deletes old versions, then: ${awsCli(account)} s3 rb s3://${bucket}`,
  };
  const copies = replica && {
    what: `replica in ${replica.region}`,
    ids: [replica.bucket, replica.kmsKey],
    howToDelete: 'delete its stack, bucket and key in the same way',
  };
  return [account.hasBucket ? store : [], copies ?? []].flat();
}

async function key(account: ControlPlaneAccount): Promise<Remaining[]> {
  try {
    const { KeyMetadata } = await account.aws.kms.send(
      new DescribeKeyCommand({ KeyId: SECRETS_KMS_KEY_ALIAS }),
    );
    const id = KeyMetadata?.KeyId ?? '';
    const kms = `${awsCli(account)} kms`;
    return [
      {
        what: 'KMS key, without which no backup can be restored',
        ids: [id, SECRETS_KMS_KEY_ALIAS],
        howToDelete: `${kms} delete-alias --alias-name ${SECRETS_KMS_KEY_ALIAS} && ${kms} schedule-key-deletion --key-id ${id}`,
      },
    ];
  } catch (error) {
    if (error instanceof NotFoundException) return [];
    throw error;
  }
}
