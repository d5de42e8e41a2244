import {
  EtcdRoleExistsError,
  EtcdRoleNotFoundError,
  EtcdUserExistsError,
  EtcdUserNotFoundError,
  type Etcd3,
} from 'etcd3';
import type { DiscoveryUser, EtcdKeyGrant } from '../../../domain/discovery/access.ts';
import { prefixRangeEnd } from '../../../domain/discovery/keys.ts';
import type { EtcdEntry } from '../../../domain/discovery/values.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import { connectToRespondingEtcdVoters, toRetryableEtcdError, type EtcdAccess } from './client.ts';

/** How long an idle client stays open for reuse. Finding responsive members takes longer than most requests. */
const IDLE_MS = 3_000;

interface SharedClient {
  readonly client: Promise<Etcd3>;
  users: number;
  end?: NodeJS.Timeout;
}
const sharedClients = new Map<string, SharedClient>();

/**
 * Runs `run` with a shared client of the discovery etcd, as its root user.
 *
 * @throws {NotYet} if no member responds
 */
export async function withDiscoveryEtcd<T>(
  access: EtcdAccess,
  run: (client: Etcd3) => Promise<T>,
): Promise<T> {
  const name = JSON.stringify(access);
  const shared: SharedClient = sharedClients.get(name) ?? {
    client: connectToRespondingEtcdVoters(access),
    users: 0,
  };
  sharedClients.set(name, shared);
  shared.users += 1;
  clearTimeout(shared.end);
  try {
    return await run(await shared.client);
  } catch (error) {
    // Drop the client, so that the next caller probes the members again.
    if (sharedClients.get(name) === shared) sharedClients.delete(name);
    throw error instanceof ZonewrightError || !(error instanceof Error)
      ? error
      : toRetryableEtcdError('discovery', access)(error);
  } finally {
    shared.users -= 1;
    if (shared.users === 0)
      shared.end = setTimeout(() => close(name, shared), sharedClients.get(name) === shared ? IDLE_MS : 0);
  }
}

function close(name: string, shared: SharedClient): void {
  if (sharedClients.get(name) === shared) sharedClients.delete(name);
  shared.client.then(
    (client) => client.close(),
    () => {},
  );
}

/** Reads all keys with a prefix, and returns them with the revision of the read. */
export async function readEtcdKeysWithPrefix(
  client: Etcd3,
  prefix: string,
): Promise<{
  readonly revision: number;
  readonly entries: readonly (EtcdEntry & { readonly modified: number })[];
}> {
  const { header, kvs } = await client.getAll().prefix(prefix).sort('Key', 'Ascend').exec();
  const entries = kvs.map(({ key, value, create_revision, mod_revision }) => ({
    key: key.toString(),
    value: value.toString(),
    created: Number(create_revision),
    modified: Number(mod_revision),
  }));
  return { revision: Number(header.revision), entries };
}

/** Creates a user and a role of the same name unless they exist. The user authenticates by certificate only. */
export async function ensureDiscoveryUser({ auth }: Etcd3, { name, grants }: DiscoveryUser): Promise<void> {
  await auth.roleAdd({ name }).catch(ignoring(EtcdRoleExistsError));
  for (const grant of grants) await auth.roleGrantPermission({ name, perm: permission(grant) });
  await auth.userAdd({ name, options: { no_password: true } }).catch(ignoring(EtcdUserExistsError));
  await auth.userGrantRole({ user: name, role: name });
}

/** Updates the permissions of a user's role. Skips unchanged grants, and does nothing if the role does not exist. */
export async function updateUserGrants({ auth }: Etcd3, { name, grants }: DiscoveryUser): Promise<void> {
  const role = await auth.roleGet({ role: name }).catch(ignoring(EtcdRoleNotFoundError));
  for (const grant of role === undefined ? [] : grants) {
    const perm = permission(grant);
    const isGranted = role?.perm.some(
      ({ key, permType }) => key.equals(perm.key) && permType === perm.permType,
    );
    if (!isGranted) await auth.roleGrantPermission({ name, perm });
  }
}

/** Deletes a user and its role. Succeeds if they do not exist. */
export async function removeDiscoveryUser({ auth }: Etcd3, { name }: DiscoveryUser): Promise<void> {
  await auth.userDelete({ name }).catch(ignoring(EtcdUserNotFoundError));
  await auth.roleDelete({ role: name }).catch(ignoring(EtcdRoleNotFoundError));
}

/** Converts a grant to an etcd permission. A key that ends with a slash covers every key with that prefix. */
const permission = ({ key, permission: permType }: EtcdKeyGrant) => ({
  permType,
  key: Buffer.from(key),
  range_end: Buffer.from(key.endsWith('/') ? prefixRangeEnd(key) : ''),
});

const ignoring =
  (expected: new (...args: never[]) => Error) =>
  (error: unknown): undefined => {
    if (!(error instanceof expected)) throw error;
    return undefined;
  };
