/**
 * STS AssumeRoleWithWebIdentity, for issuers whose documents are public objects in the sandbox's S3. Unlike AWS, it does
 * not cache an issuer's keys.
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRoleWithWebIdentity.html
 */
import { createPublicKey, verify, type webcrypto } from 'node:crypto';
import { z } from 'zod';
import { AwsError } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';
import { logDecision } from './decision-log.ts';
import { evaluatePolicies, type PolicyStatement } from './policy.ts';
import { parsePolicy } from './role-policies.ts';

/** Reads a URL without credentials. Returns `undefined` if that is refused. */
type ReadPublicUrl = (url: string) => Promise<string | undefined>;

const headerSchema = z.object({ alg: z.string().regex(/^[RE]S(256|384|512)$/), kid: z.string() });
const claimsSchema = z.object({
  iss: z.string().startsWith('https://'),
  sub: z.string(),
  aud: z.union([z.string(), z.tuple([z.string()]).transform(([only]) => only)]),
  exp: z.number(),
  nbf: z.number().default(0),
});
const discoverySchema = z.object({ issuer: z.string(), jwks_uri: z.string() });
const keySetSchema = z.object({ keys: z.array(z.looseObject({ kid: z.string() })).max(100) });

const invalid = (message: string): AwsError => new AwsError('InvalidIdentityToken', message);
const NO_KEY = "Couldn't retrieve verification key from your identity provider";

function parseJson<S extends z.ZodType>(schema: S, text: string | undefined, problem: string): z.output<S> {
  try {
    return schema.parse(JSON.parse(text ?? ''));
  } catch {
    throw invalid(problem);
  }
}

const tokenPart = <S extends z.ZodType>(schema: S, token: string, at: number): z.output<S> =>
  parseJson(
    schema,
    Buffer.from(token.split('.')[at] ?? '', 'base64url').toString(),
    'The ID Token provided is not a valid JWT.',
  );

/** Returns the fields of the response that describe the token. @throws {AwsError} unless it may assume the role */
export async function authorizeWebIdentity(
  world: SimulatedAccount,
  read: ReadPublicUrl,
  params: URLSearchParams,
): Promise<XmlObject> {
  if (!/^[\w+=,.@-]{2,64}$/.test(params.get('RoleSessionName') ?? ''))
    throw new AwsError('ValidationError', "Value at 'roleSessionName' failed to satisfy constraint");
  const token = (params.get('WebIdentityToken') ?? '').trim();
  const { iss, sub, aud, exp, nbf } = tokenPart(claimsSchema, token, 1);
  const name = iss.slice('https://'.length);
  const arn = `arn:aws:iam::${world.accountId}:oidc-provider/${name}`;
  const provider = await world.emulator
    .query('iam', 'GetOpenIDConnectProvider', { OpenIDConnectProviderArn: arn })
    .catch(() => undefined);
  if (provider === undefined) throw invalid(`No OpenIDConnect provider found in your account for ${iss}`);
  await verifySignature(read, token, iss);
  if (![xmlChild(provider, 'ClientIDList')?.['member']].flat().includes(aud))
    throw invalid('Incorrect token audience');
  if (exp * 1_000 < Date.now()) throw new AwsError('ExpiredTokenException', 'Token expired');
  if (nbf * 1_000 > Date.now()) throw invalid('Token is not valid yet');
  await assertRoleTrusts(world, params, arn, {
    [`${name}:sub`]: sub,
    [`${name}:aud`]: aud,
    'sts:RoleSessionName': params.get('RoleSessionName') ?? '',
  });
  return { SubjectFromWebIdentityToken: sub, Audience: aud, Provider: arn };
}

async function verifySignature(read: ReadPublicUrl, token: string, issuer: string): Promise<void> {
  const { alg, kid } = tokenPart(headerSchema, token, 0);
  const discovery = parseJson(
    discoverySchema,
    await read(`${issuer}/.well-known/openid-configuration`),
    NO_KEY,
  );
  const found = parseJson(keySetSchema, await read(discovery.jwks_uri), NO_KEY).keys.find(
    (key) => key.kid === kid,
  );
  if (found === undefined || discovery.issuer !== issuer) throw invalid(NO_KEY);
  const key = {
    key: createPublicKey({ key: found as webcrypto.JsonWebKey, format: 'jwk' }),
    dsaEncoding: 'ieee-p1363',
  } as const;
  const cut = token.lastIndexOf('.');
  if (
    !verify(
      `sha${alg.slice(2)}`,
      Buffer.from(token.slice(0, cut)),
      key,
      Buffer.from(token.slice(cut + 1), 'base64url'),
    )
  )
    throw invalid('Token signature invalid');
}

interface TrustStatement extends PolicyStatement {
  readonly Principal?: { readonly Federated?: string | readonly string[] };
}

async function assertRoleTrusts(
  { emulator, accountId }: SimulatedAccount,
  params: URLSearchParams,
  provider: string,
  context: Readonly<Record<string, string>>,
): Promise<void> {
  const action = 'sts:AssumeRoleWithWebIdentity';
  const resource = params.get('RoleArn') ?? '';
  const role = await emulator
    .query('iam', 'GetRole', { RoleName: resource.split('/').at(-1) ?? '' })
    .catch(() => ({}));
  const trust = parsePolicy(xmlText(role, 'Role', 'AssumeRolePolicyDocument'));
  const Statement = [trust.Statement]
    .flat()
    .filter(({ Principal }: TrustStatement) => [Principal?.Federated].flat().includes(provider))
    .map((one) => ({ ...one, Resource: xmlText(role, 'Role', 'Arn') ?? '' }));
  const request = { action, resource, context };
  const decision = evaluatePolicies([{ Statement }], request);
  logDecision({ accountId, principal: provider, policies: { own: [], trust }, request, decision });
  if (decision !== 'allowed') throw new AwsError('AccessDenied', `Not authorized to perform ${action}`, 403);
  const seconds = Number(params.get('DurationSeconds') ?? 3_600);
  if (!(seconds >= 900 && seconds <= Number(xmlText(role, 'Role', 'MaxSessionDuration') ?? 3_600)))
    throw new AwsError(
      'ValidationError',
      'DurationSeconds must be from 900 to the MaxSessionDuration of the role.',
    );
}
