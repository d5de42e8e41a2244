/** Decides which AWS key from `.env` each service of docker-compose.yml gets. */
import { ClientError } from '../../connections/errors.ts';
import { WORKER_ROLES } from '../../domain/aws/worker-roles.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

/**
 * The services that have their own configuration, and the prefix of their variables. No prefix is empty: Compose prefers
 * the shell's variables to `.env`, so a plain `AWS_ACCESS_KEY_ID` could be the key of the user who starts the stack.
 */
export const VARIABLE_PREFIXES = {
  workflows: 'WORKFLOWS_',
  aws: 'CLOUD_',
  pki: 'PKI_',
  keeper: 'KEEPER_',
  'zone-proxy': 'ZONE_PROXY_',
  slack: 'SLACK_',
  metrics: 'METRICS_',
} as const;

export type Service = keyof typeof VARIABLE_PREFIXES;
export const SERVICES = Object.keys(VARIABLE_PREFIXES) as readonly Service[];

export interface AwsKey {
  readonly id: string;
  readonly secret: string;
  readonly sessionToken: string | undefined;
}

export type AwsKeys = Partial<Record<Service, AwsKey | undefined>>;

function readKey(env: Variables, prefix: string): AwsKey | undefined {
  const idName = `${prefix}AWS_ACCESS_KEY_ID`;
  const secretName = `${prefix}AWS_SECRET_ACCESS_KEY`;
  const id = env[idName];
  const secret = env[secretName];
  if (id && secret) return { id, secret, sessionToken: env[`${prefix}AWS_SESSION_TOKEN`] || undefined };
  if (!id && !secret) return undefined;
  throw new ClientError('usage', `Cannot use .env: ${id ? secretName : idName} is not set`, {
    expectation: `both ${idName} and ${secretName}`,
  });
}

/**
 * Reads one key for each service.
 *
 * @param workflowsCallsAws true if a payload key is in KMS
 * @throws {ClientError} if a worker has no key, or two services have the same one
 */
export function separateKeys(env: Variables, workflowsCallsAws: boolean): AwsKeys {
  const keys: AwsKeys = {};
  const nameOf = (service: Service): string => `${VARIABLE_PREFIXES[service]}AWS_ACCESS_KEY_ID`;
  const expectation = 'a separate AWS key for each service; see docs/control-plane/running.md#docker-compose';
  for (const service of SERVICES) {
    const key = readKey(env, VARIABLE_PREFIXES[service]);
    const twin = key && SERVICES.find((other) => keys[other]?.id === key.id);
    if (twin !== undefined) {
      const message = `Cannot use .env: ${nameOf(twin)} and ${nameOf(service)} are the same key`;
      throw new ClientError('usage', message, { expectation });
    }
    keys[service] = key;
  }
  const required: readonly Service[] = workflowsCallsAws ? [...WORKER_ROLES, 'workflows'] : WORKER_ROLES;
  const missing = required.filter((service) => keys[service] === undefined).map(nameOf);
  if (missing.length > 0)
    throw new ClientError('usage', `Cannot use .env: no value for ${missing.join(', ')}`, { expectation });
  return keys;
}

/** Formats a key as an AWS shared credentials file. */
export const credentialsFile = ({ id, secret, sessionToken }: AwsKey): string =>
  [
    '[default]',
    `aws_access_key_id = ${id}`,
    `aws_secret_access_key = ${secret}`,
    ...(sessionToken === undefined ? [] : [`aws_session_token = ${sessionToken}`]),
    '',
  ].join('\n');
