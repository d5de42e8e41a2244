/**
 * Implements STS GetCallerIdentity and AssumeRole.
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_GetCallerIdentity.html
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRole.html
 */
import { AwsError, type AwsResponse, type AwsCall, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlText, type XmlObject } from '../proxy/xml.ts';

export function stsEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'identities',
    actions: ['sts:GetCallerIdentity', 'sts:AssumeRole'],
    async apply(call) {
      const { arn, userId } = call.identity;
      if (call.action === 'GetCallerIdentity') {
        return stsResponse(call, { Arn: arn, UserId: userId, Account: world.accountId });
      }
      return assumeRole(world, call);
    },
  };
}

type StsCall = Pick<AwsCall, 'id' | 'action' | 'params'>;

/** Opens a session for a call that has been authorized. @param more further fields of the response */
export async function assumeRole(
  world: SimulatedAccount,
  call: StsCall,
  more: XmlObject = {},
): Promise<AwsResponse> {
  const roleArn = call.params.get('RoleArn') ?? '';
  const sessionName = call.params.get('RoleSessionName') ?? '';
  if (!/^[\w+=,.@-]{2,64}$/.test(sessionName))
    throw new AwsError(
      'ValidationError',
      `Value '${sessionName}' at 'roleSessionName' failed to satisfy constraint`,
    );
  const roleName = roleArn.split('/').at(-1) ?? '';
  const found = await world.emulator.query('iam', 'GetRole', { RoleName: roleName });
  const id = xmlText(found, 'Role', 'RoleId') ?? '';
  const seconds = Number(call.params.get('DurationSeconds') ?? '3600');
  const { accessKeyId, secretAccessKey, token, expiration } = world.identities.openSession(
    { name: roleName, id },
    sessionName,
    seconds,
  );
  const arn = `arn:aws:sts::${world.accountId}:assumed-role/${roleName}/${sessionName}`;
  return stsResponse(call, {
    ...more,
    AssumedRoleUser: { Arn: arn, AssumedRoleId: `${id}:${sessionName}` },
    Credentials: {
      AccessKeyId: accessKeyId,
      SecretAccessKey: secretAccessKey,
      SessionToken: token,
      Expiration: expiration.toISOString(),
    },
  });
}

function stsResponse(call: StsCall, result: XmlObject): AwsResponse {
  const fields = {
    '@xmlns': 'https://sts.amazonaws.com/doc/2011-06-15/',
    [`${call.action}Result`]: result,
    ResponseMetadata: { RequestId: call.id },
  };
  return { status: 200, headers: {}, document: { name: `${call.action}Response`, fields } };
}
