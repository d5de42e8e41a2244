import { CreateRoleCommand, UpdateAssumeRolePolicyCommand } from '@aws-sdk/client-iam';
import { AssumeRoleCommand } from '@aws-sdk/client-sts';
import { ACCOUNT, TRUSTS_ACCOUNT } from '../sandbox/aws-proxy-fixture.ts';
import type { Cloud } from './emulator.ts';

export interface SessionCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
}

export const sessionArn = (name: string): string => `arn:aws:sts::${ACCOUNT}:assumed-role/platform/${name}`;

/** Returns temporary credentials of the role `platform`, like those of a user who has signed in to AWS. */
export async function signIn({ clients }: Cloud, name: string, seconds = 900): Promise<SessionCredentials> {
  const role = { RoleName: 'platform', AssumeRolePolicyDocument: TRUSTS_ACCOUNT };
  await clients.iam.send(new CreateRoleCommand(role)).catch(() => undefined);
  const RoleArn = `arn:aws:iam::${ACCOUNT}:role/platform`;
  const { Credentials } = await clients.sts.send(
    new AssumeRoleCommand({ RoleArn, RoleSessionName: name, DurationSeconds: seconds }),
  );
  return {
    accessKeyId: Credentials?.AccessKeyId ?? '',
    secretAccessKey: Credentials?.SecretAccessKey ?? '',
    sessionToken: Credentials?.SessionToken ?? '',
  };
}

/** All users share one role. They count as different people only while its trust policy fixes their session names. */
export async function trustSessionName(cloud: Cloud, name = '${aws:username}'): Promise<void> {
  const { Version, Statement } = JSON.parse(TRUSTS_ACCOUNT);
  const Condition = { StringLike: { 'sts:RoleSessionName': name } };
  const PolicyDocument = JSON.stringify({ Version, Statement: [{ ...Statement[0], Condition }] });
  await cloud.clients.iam.send(new UpdateAssumeRolePolicyCommand({ RoleName: 'platform', PolicyDocument }));
}
