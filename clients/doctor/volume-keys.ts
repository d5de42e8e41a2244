/** Checks that EC2 can use a zone's KMS keys for volumes. With an unusable key, instances terminate after launch. */
import { z } from 'zod';
import { loadEc2Sdk, loadKmsSdk, type AwsClients, isAccessDenied } from '../../connections/aws.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { VOLUME_KEY_ACTIONS } from '../../domain/aws/volume-keys.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { type SkippedCheckReporter } from './skipping.ts';

export interface EbsKmsKeyUsage {
  readonly accountId: string;
  /** Returns the ARNs of the IAM users or roles that might launch the zone's machines. */
  readonly principals: () => Promise<readonly string[]>;
  readonly spec: ZoneSpec | undefined;
}

/** Checks the account's default key for EBS and every `kmsKey` of the zone file. */
export async function findEbsKmsKeyIssues(
  aws: AwsClients,
  use: EbsKmsKeyUsage,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const ofAccount = await aws.ec2
    .send(new (loadEc2Sdk().GetEbsDefaultKmsKeyIdCommand)({}))
    .catch((error: unknown) => {
      if (!isAccessDenied(error)) throw error;
      skip('these credentials may not read the default KMS key for EBS');
    });
  const keys = [
    ['default KMS key for EBS', ofAccount?.KmsKeyId] as const,
    ...(use.spec ? keysOf(use.spec) : []),
  ];
  const issues: InputIssue[] = [];
  for (const [path, value] of keys) {
    // The AWS managed key needs no check: AWS creates it on first use, and the whole account can use it.
    if (value === undefined || value.endsWith('alias/aws/ebs')) continue;
    try {
      const expected = await whyUnusable(aws, value, use, skip);
      if (expected !== undefined) issues.push({ path, value, expected });
    } catch (error) {
      if (!isAccessDenied(error)) throw error;
      skip(`these credentials may not read key "${value}" or its policy`);
    }
  }
  return issues;
}

function keysOf({
  border,
  director,
  workers,
}: ZoneSpec): (readonly [path: string, key: string | undefined])[] {
  return [
    ['border.rootVolume.kmsKey', border.rootVolume?.kmsKey],
    ['director.rootVolume.kmsKey', director.rootVolume?.kmsKey],
    ['director.etcdVolume.kmsKey', director.etcdVolume?.kmsKey],
    ...workers.flatMap((pool, index) =>
      (['rootVolume', 'dataVolume'] as const).map(
        (volume) => [`workers[${index}].${volume}.kmsKey`, pool[volume]?.kmsKey] as const,
      ),
    ),
  ];
}

/** Returns the requirement that a KMS key does not meet, or undefined if EC2 can use the key for volumes. */
async function whyUnusable(
  { kms }: AwsClients,
  KeyId: string,
  use: EbsKmsKeyUsage,
  skip: SkippedCheckReporter,
): Promise<string | undefined> {
  const { DescribeKeyCommand, GetKeyPolicyCommand, NotFoundException } = loadKmsSdk();
  const described = await kms.send(new DescribeKeyCommand({ KeyId })).catch((error: unknown) => {
    if (error instanceof NotFoundException) return undefined;
    throw error;
  });
  const key = described?.KeyMetadata;
  if (key === undefined) return `a KMS key that exists in ${await kms.config.region()}`;
  if (key.KeyState !== 'Enabled') return `an enabled key; its state is ${key.KeyState}`;
  if (key.KeySpec !== 'SYMMETRIC_DEFAULT') return `a symmetric encryption key; it is ${key.KeySpec}`;
  if (key.KeyManager === 'AWS') return undefined;
  if (key.AWSAccountId !== use.accountId) {
    skip(`the policy of key "${KeyId}" can be read only in account ${key.AWSAccountId}`);
    return undefined;
  }
  const { Policy = '{}' } = await kms.send(
    new GetKeyPolicyCommand({ KeyId: key.Arn, PolicyName: 'default' }),
  );
  const principals = await use.principals();
  const allowed = allowedActions(Policy, use.accountId, principals);
  const lacking = VOLUME_KEY_ACTIONS.filter((action) => !allowed.some((pattern) => matches(pattern, action)));
  if (lacking.length === 0) return undefined;
  return `a key policy that allows ${lacking.join(', ')} to account ${use.accountId} or to ${principals.join(' or ')}`;
}

const strings = z.union([z.string().transform((one) => [one]), z.array(z.string())]).default([]);
const statement = z.object({
  Effect: z.string(),
  Principal: z
    .union([z.literal('*').transform(() => ({ AWS: ['*'] })), z.object({ AWS: strings })])
    .optional(),
  Action: strings,
  NotAction: strings,
});

/** Patterns of the actions that a key policy allows to the account or to one of the principals. Conditions are assumed to hold. */
function allowedActions(policy: string, accountId: string, principals: readonly string[]): string[] {
  const { Statement = [] } = JSON.parse(policy) as { readonly Statement?: unknown };
  const isOurs = (name: string): boolean =>
    ['*', accountId, ...principals].includes(name) || name.endsWith(`:${accountId}:root`);
  return z
    .array(statement)
    .parse([Statement].flat())
    .filter(({ Effect, Principal }) => Effect === 'Allow' && Principal?.AWS.some(isOurs))
    .flatMap(({ Action, NotAction }) =>
      NotAction.length === 0
        ? Action
        : VOLUME_KEY_ACTIONS.filter((action) => !NotAction.some((pattern) => matches(pattern, action))),
    );
}

const matches = (pattern: string, action: string): boolean =>
  new RegExp(`^${pattern.replaceAll('*', '.*').replaceAll('?', '.')}$`, 'i').test(action);
