/**
 * Authenticates callers (the sandbox administrator or a role session) by verifying each request's signature.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html#identifiers-unique-ids
 */
import { randomBytes } from 'node:crypto';
import { AwsError, type CallerIdentity } from '../proxy/call.ts';
import { parseAmzTime, isSignatureValid, type SignableRequest, type ParsedSignature } from './signature.ts';

export interface SessionCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly token: string;
  readonly expiration: Date;
}

interface Key {
  readonly secret: string;
  readonly identity: CallerIdentity;
  readonly token?: string;
  readonly expiration?: Date;
}

/** Maximum clock skew between client and server. */
const SKEW_MS = 15 * 60_000;

/** ARN of the IAM user whose keys are in the sandbox's context. */
export const adminArn = (accountId: string): string => `arn:aws:iam::${accountId}:user/sandbox-admin`;

export class Identities {
  readonly #keys = new Map<string, Key>();
  readonly #accountId: string;

  constructor(accountId: string, admin: { accessKeyId: string; secretAccessKey: string }) {
    this.#accountId = accountId;
    const identity = { kind: 'admin', arn: adminArn(accountId), userId: 'AIDASANDBOXADMINISTRATOR' } as const;
    this.#keys.set(admin.accessKeyId, { secret: admin.secretAccessKey, identity });
  }

  /** Issues temporary role credentials, for the metadata service and AssumeRole. */
  openSession(
    role: { name: string; id: string },
    sessionName: string,
    seconds: number,
    vpcId?: string,
  ): SessionCredentials {
    const credentials = {
      accessKeyId: `ASIA${base32(16)}`,
      secretAccessKey: randomBytes(30).toString('base64'),
      token: randomBytes(96).toString('base64'),
      expiration: new Date(Math.floor(Date.now() / 1000 + seconds) * 1000),
    };
    const identity: CallerIdentity = {
      kind: 'role',
      arn: `arn:aws:sts::${this.#accountId}:assumed-role/${role.name}/${sessionName}`,
      userId: `${role.id}:${sessionName}`,
      roleName: role.name,
      sessionName,
      ...(vpcId !== undefined && { vpcId }),
    };
    const { secretAccessKey: secret, token, expiration } = credentials;
    this.#keys.set(credentials.accessKeyId, { secret, identity, token, expiration });
    return credentials;
  }

  /** @throws {AwsError} if the access key, token, timestamp or signature is invalid */
  verify(claim: ParsedSignature, request: SignableRequest): CallerIdentity {
    const key = this.#keys.get(claim.accessKeyId);
    if (key === undefined) throw unknownKey(claim.service);
    if (key.token !== claim.token) {
      const code = claim.service === 's3' ? 'InvalidToken' : 'InvalidClientTokenId';
      throw new AwsError(code, 'The security token included in the request is invalid.', 403);
    }
    rejectIfExpired(claim, key.expiration);
    if (isSignatureValid(claim, request, key.secret)) return key.identity;
    const message = 'The request signature we calculated does not match the signature you provided.';
    throw new AwsError(
      'SignatureDoesNotMatch',
      `${message} Check your AWS Secret Access Key and signing method.`,
      403,
    );
  }
}

function rejectIfExpired(claim: ParsedSignature, expiration: Date | undefined): void {
  const now = Date.now();
  if (expiration !== undefined && now > expiration.getTime()) {
    const code = claim.service === 'ec2' ? 'RequestExpired' : 'ExpiredToken';
    throw new AwsError(
      code,
      'The security token included in the request is expired',
      claim.service === 's3' ? 400 : 403,
    );
  }
  const signed = parseAmzTime(claim.time);
  if (claim.expires !== undefined) {
    if (now > signed + claim.expires * 1000) throw new AwsError('AccessDenied', 'Request has expired', 403);
    return;
  }
  if (Math.abs(now - signed) <= SKEW_MS) return;
  const code = claim.service === 's3' ? 'RequestTimeTooSkewed' : 'RequestExpired';
  throw new AwsError(
    code,
    `Signature of "${claim.time}" is more than 15 minutes from the server's time`,
    403,
  );
}

function unknownKey(service: string): AwsError {
  if (service === 'ec2') {
    return new AwsError('AuthFailure', 'AWS was not able to validate the provided access credentials', 401);
  }
  if (service === 's3') {
    const message = 'The AWS Access Key Id you provided does not exist in our records.';
    return new AwsError('InvalidAccessKeyId', message, 403);
  }
  return new AwsError('InvalidClientTokenId', 'The security token included in the request is invalid.', 403);
}

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const base32 = (length: number): string =>
  [...randomBytes(length)].map((byte) => BASE32[byte % 32] ?? 'A').join('');
