import {
  EtcdRoleExistsError,
  EtcdRoleNotFoundError,
  EtcdUserExistsError,
  EtcdUserNotFoundError,
  type Etcd3,
} from 'etcd3';
import type { DiscoveryUser, Grant } from '../../../domain/discovery/access.ts';
import { endOf } from '../../../domain/discovery/keys.ts';
import type { Entry } from '../../../domain/discovery/values.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import { openEtcd, waitingFor, type EtcdAccess } from './client.ts';

/** To find members that answer takes longer than most questions to them: who asks again soon asks the same. */
const KEPT_MS = 3_000;

interface Kept {
  readonly client: Promise<Etcd3>;
  users: number;
  end?: NodeJS.Timeout;
}
const kept = new Map<string, Kept>();

/**
 * Does something with the discovery etcd, as its root.
 *
 * @throws {NotYet} when no member answers
 */
export async function withDiscovery<T>(access: EtcdAccess, run: (client: Etcd3) => Promise<T>): Promise<T> {
  const name = JSON.stringify(access);
  const lent: Kept = kept.get(name) ?? { client: openEtcd(access), users: 0 };
  kept.set(name, lent);
  lent.users += 1;
  clearTimeout(lent.end);
  try {
    return await run(await lent.client);
  } catch (error) {
    // The next one looks anew who answers.
    if (kept.get(name) === lent) kept.delete(name);
    throw error instanceof ZonewrightError || !(error instanceof Error)
      ? error
      : waitingFor('discovery', access)(error);
  } finally {
    lent.users -= 1;
    if (lent.users === 0)
      lent.end = setTimeout(() => close(name, lent), kept.get(name) === lent ? KEPT_MS : 0);
  }
}

function close(name: string, lent: Kept): void {
  if (kept.get(name) === lent) kept.delete(name);
  lent.client.then(
    (client) => client.close(),
    () => {},
  );
}

/** Everything below a prefix, and the revision at which it was read. */
export async function readPrefix(
  client: Etcd3,
  prefix: string,
): Promise<{
  readonly revision: number;
  readonly entries: readonly (Entry & { readonly modified: number })[];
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

/** Makes a user and its role of the same name; does nothing where they are there. It has no password, only certificates. */
export async function ensureUser({ auth }: Etcd3, { name, grants }: DiscoveryUser): Promise<void> {
  await auth.roleAdd({ name }).catch(unless(EtcdRoleExistsError));
  for (const grant of grants) await auth.roleGrantPermission({ name, perm: permission(grant) });
  await auth.userAdd({ name, options: { no_password: true } }).catch(unless(EtcdUserExistsError));
  await auth.userGrantRole({ user: name, role: name });
}

/** Changes what a user may do with keys that it has a grant for; asks for nothing where that is so already, or nobody is there. */
export async function permit({ auth }: Etcd3, { name, grants }: DiscoveryUser): Promise<void> {
  const role = await auth.roleGet({ role: name }).catch(unless(EtcdRoleNotFoundError));
  for (const grant of role === undefined ? [] : grants) {
    const perm = permission(grant);
    const isSo = role?.perm.some(({ key, permType }) => key.equals(perm.key) && permType === perm.permType);
    if (!isSo) await auth.roleGrantPermission({ name, perm });
  }
}

/** Succeeds on nothing. */
export async function removeUser({ auth }: Etcd3, { name }: DiscoveryUser): Promise<void> {
  await auth.userDelete({ name }).catch(unless(EtcdUserNotFoundError));
  await auth.roleDelete({ role: name }).catch(unless(EtcdRoleNotFoundError));
}

/** A key that ends with a slash means all that begins with it: up to the first key that does not. */
const permission = ({ key, permission: permType }: Grant) => ({
  permType,
  key: Buffer.from(key),
  range_end: Buffer.from(key.endsWith('/') ? endOf(key) : ''),
});

const unless =
  (expected: new (...args: never[]) => Error) =>
  (error: unknown): undefined => {
    if (!(error instanceof expected)) throw error;
    return undefined;
  };
