/** Writes a user's context from the settings that a control plane has published in its bucket. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parse as parseYaml, stringify } from 'yaml';
import { withAws } from '../../connections/aws.ts';
import {
  contextFromDocument,
  contextPath,
  loadContext,
  SANDBOX_CONTEXT_NAME,
  useContext,
  type ZonewrightContext,
} from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { storeContextDocument } from '../../connections/store-options.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { BUCKET_NAME } from '../../domain/aws/identifiers.ts';
import {
  LOGIN_SETTINGS_KEY,
  loginSettingsSchema,
  type LoginSettings,
} from '../../domain/users/login-settings.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';

const HEADER =
  '# Written by "zonewright context login --bucket", which replaces this file when it runs again.\n';

export interface BucketLogin {
  readonly bucket: string;
  readonly region?: string | undefined;
  /** The name of the context (default: the name of the environment). */
  readonly name?: string | undefined;
}

/** Writes the context and makes it the current one. @throws {ClientError} if that would replace another context */
export async function writeUserContext(login: BucketLogin): Promise<ZonewrightContext> {
  const local = await bucketContext(login);
  const settings = await readLoginSettings(local);
  const name = login.name ?? settings.environment.name;
  assertReplaceable(name, login.bucket);
  const path = contextPath(name);
  const caFile = resolve(dirname(path), `${name}.login-ca.pem`);
  const text = HEADER + stringify(contextDocument(settings, local, caFile));
  const context = contextFromDocument(name, parseYaml(text), `"${login.bucket}/${LOGIN_SETTINGS_KEY}"`);
  if (settings.zoneProxy.authority !== undefined) replaceFile(caFile, settings.zoneProxy.authority);
  replaceFile(path, text);
  useContext(name);
  return context;
}

/** A context with only the bucket, and this computer's AWS settings. */
async function bucketContext({ bucket, region }: BucketLogin): Promise<ZonewrightContext> {
  if (!BUCKET_NAME.test(bucket))
    throw new ClientError('usage', `Invalid --bucket "${bucket}"`, {
      expectation: 'the name of an S3 bucket, without "s3://"',
    });
  const document = await storeContextDocument(
    bucket,
    bucket,
    region === undefined ? {} : { storeRegion: region },
  );
  return contextFromDocument('--bucket', document, 'the options of "context login"');
}

async function readLoginSettings(context: ZonewrightContext): Promise<LoginSettings> {
  const { bucket } = context.store;
  const message = `Cannot read "${bucket}/${LOGIN_SETTINGS_KEY}"`;
  const settings = await withAws(context, (aws) =>
    readDocument(aws, { bucket, key: LOGIN_SETTINGS_KEY }, loginSettingsSchema, 'login settings'),
  ).catch((cause: unknown) => {
    throw new ClientError(cause instanceof ClientError ? cause.kind : 'usage', message, {
      cause,
      expectation: `a control plane's bucket in "${context.aws.region}" (--region), and valid AWS credentials with the policy of "zonewright aws policy --for user"`,
    });
  });
  if (settings !== undefined) return settings;
  throw new ClientError('usage', `${message}: it does not exist`, {
    expectation: 'the bucket of a running control plane whose context has "zoneProxy.users"',
  });
}

function assertReplaceable(name: string, bucket: string): void {
  const refusal = (reason: string): ClientError =>
    new ClientError('usage', `Cannot write context "${name}": ${reason}`, {
      expectation: `another name, as in "zonewright context login my-name --bucket ${bucket}"`,
    });
  if (name === SANDBOX_CONTEXT_NAME) throw refusal('the name is reserved');
  if (!/^[\w.-]+$/.test(name)) throw refusal('a name can have only letters, digits and "._-"');
  const path = contextPath(name);
  if (!existsSync(path)) return;
  if (!readFileSync(path, 'utf8').startsWith(HEADER))
    throw refusal(`"${path}" exists, and "context login" did not write it`);
  const { store, people, approvals, aws } = loadContext(name);
  if (people ?? approvals ?? aws.roles) throw refusal(`"${path}" has an administrator's settings`);
  if (store.bucket !== bucket) throw refusal(`"${path}" belongs to the bucket "${store.bucket}"`);
}

function contextDocument(settings: LoginSettings, local: ZonewrightContext, caFile: string): object {
  const { format: _format, temporal, zoneProxy, aws, store, ...copied } = settings;
  const { authority, ...proxy } = zoneProxy;
  const trust = authority === undefined ? {} : { caFile };
  return {
    temporal: { ...temporal, awsIdentity: true, tls: trust },
    zoneProxy: { ...proxy, ...trust },
    aws: { ...local.aws, ...aws },
    store: { ...store, bucket: local.store.bucket },
    ...copied,
  };
}

function replaceFile(path: string, text: string): void {
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeAtomically(path, text);
  } catch (cause) {
    throw new ClientError('usage', `Cannot write "${path}"`, { cause });
  }
}
