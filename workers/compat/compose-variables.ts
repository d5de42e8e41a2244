/** The `.env` file that docker-compose.yml took in release 0.2.0. */
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { ClientError } from '../../connections/errors.ts';
import { contextSchema, type ContextFile } from '../../domain/context.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  type Variables,
  VARIABLE_PREFIXES,
  type Service,
  SERVICES,
  type AwsKeys,
  readKey,
} from '../compose/credentials.ts';

const CONTEXT_VARIABLES = [
  'ZONEWRIGHT_NAMESPACE',
  'ZONEWRIGHT_ENVIRONMENT',
  'ZONEWRIGHT_DOMAIN',
  'ZONEWRIGHT_BUCKET',
  'AWS_REGION',
  'ZONE_PROXY_ADDRESS',
] as const;

/** Supports a `.env` file of release 0.2.0, which describes the context in variables. */
export function contextFromVariables(env: Variables): {
  context: ContextFile & { zoneProxy: NonNullable<ContextFile['zoneProxy']> };
  keys: AwsKeys;
} {
  const missing = CONTEXT_VARIABLES.filter((name) => !env[name]);
  if (missing.length > 0) {
    const older = env['ZONEWRIGHT_BUCKET']
      ? `; a file of an earlier version needs ${missing.join(', ')}`
      : '';
    throw new ClientError('usage', 'Cannot use .env: CONTEXT_NAME is not set', {
      expectation: `CONTEXT_NAME and CONTEXT_HOME, as in .env.example${older}`,
    });
  }
  const zoneProxy = {
    address: env['ZONE_PROXY_ADDRESS'] ?? '',
    listen: '0.0.0.0:7234',
    certFile: './secrets/zone-proxy.crt',
    keyFile: './secrets/zone-proxy.key',
  };
  const written = {
    temporal: { address: 'localhost:7233', namespace: env['ZONEWRIGHT_NAMESPACE'] },
    zoneProxy,
    aws: { region: env['AWS_REGION'] },
    store: { bucket: env['ZONEWRIGHT_BUCKET'] },
    environment: { name: env['ZONEWRIGHT_ENVIRONMENT'], domain: env['ZONEWRIGHT_DOMAIN'] },
  };
  const context = parse(contextSchema, written, 'the context that .env describes');
  const { keys, sharing } = keysWithSharedDefault(env);
  const shared = sharing.length > 1 ? ` These services share AWS credentials: ${sharing.join(', ')}.` : '';
  printDeprecationWarning(
    `.env without CONTEXT_NAME; see docs/control-plane/running.md#docker-compose.${shared}`,
  );
  return { context: { ...context, zoneProxy }, keys };
}

/** The keys of a `.env` file of release 0.2.0, in which `AWS_ACCESS_KEY_ID` is the default for services that call AWS. */
function keysWithSharedDefault(env: Variables): { keys: AwsKeys; sharing: Service[] } {
  const keys: AwsKeys = {};
  const sharing: Service[] = [];
  for (const service of SERVICES.filter((one) => one !== 'workflows')) {
    const own = readKey(env, VARIABLE_PREFIXES[service]);
    if (own === undefined) sharing.push(service);
    keys[service] = own ?? readKey(env, '');
  }
  return { keys, sharing };
}
