/**
 * `PUT /<host>/claim` takes the token once, for the hash of a secret that the host has made. With that secret it may then read
 * and write at `/<host>/<key>` what an instance may in its prefix. Both only from the address that it was invited at.
 */
import { sha256Hex } from '../../domain/hash.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { readStored } from '../../domain/store/formats.ts';
import { servicesAuthorityKey } from '../../domain/zone/steps/access-steps.ts';
import { hostKeys, invitationSchema, isHost } from '../../domain/hosts.ts';
import { OWN_KEYS } from '../host/relayed-store.ts';
import type { MachineStore } from '../host/store.ts';

export interface Asked {
  readonly path: string;
  readonly from: string;
  /** Token or secret. */
  readonly bearer: string;
  /** What it puts; absent where it reads. */
  readonly body?: string | undefined;
}

type Answer = readonly [status: number, text: string];
type Store = Pick<MachineStore, 'get' | 'put'>;

const WRITTEN = /^(phase\.json|log|csr\/[\w.@-]+\.pem)$/;
const READ = /^(certificates|secrets\/[\w.@-]+)\.json$/;

export async function relay(
  store: Store,
  { zone, storePrefix }: Pick<MachineConfig, 'zone' | 'storePrefix'>,
  asked: Asked,
): Promise<Answer> {
  const { path, from, bearer, body } = asked;
  const [, id = '', key = ''] = /^\/([^/]+)\/(.+)$/.exec(path) ?? [];
  const keys = hostKeys(zone, id);
  const text = isHost(id) ? await store.get(keys.invitation) : undefined;
  if (text === undefined)
    return [410, `${zone} expects no such host: its join has not begun or has failed, or it was removed`];
  const invitation = readStored(invitationSchema, text, keys.invitation);
  if (from !== invitation.address) return [403, `it was invited at another address than ${from}`];
  if (key === 'claim') return claim(store, keys.claim, invitation, asked);
  if (sha256Hex(bearer) !== (await store.get(keys.claim))) return [403, 'that is not its secret'];
  const own = key.startsWith(OWN_KEYS.prefix) ? key.slice(OWN_KEYS.prefix.length) : '';
  if (body !== undefined && WRITTEN.test(own))
    return store.put(invitation.prefix + own, body).then(() => [200, '']);
  const isCommon = key === servicesAuthorityKey({ facts: { storePrefix }, zone });
  if (body !== undefined || !(isCommon || READ.test(own))) return [403, 'that is nothing of a host'];
  const found = await store.get(isCommon ? key : invitation.prefix + own);
  return found === undefined ? [404, ''] : [200, found];
}

/** The same host may ask again, whose answer was lost or whose script is run once more. */
async function claim(
  store: Store,
  key: string,
  { tokenSha256, expiresAt }: { readonly tokenSha256: string; readonly expiresAt: string },
  { bearer, body = '' }: Asked,
): Promise<Answer> {
  if (sha256Hex(bearer) !== tokenSha256) return [403, 'that is not its token'];
  if (!/^[0-9a-f]{64}$/.test(body)) return [400, 'expected the SHA-256 of a secret'];
  const claimed = await store.get(key);
  if (claimed !== undefined) return claimed === body ? [200, ''] : [403, 'its token has been used'];
  if (Date.now() > Date.parse(expiresAt)) return [403, `its token has expired at ${expiresAt}`];
  // Of two at the same moment S3 refuses one, which asks again and is told.
  await store.put(key, body, { ifNew: true });
  return [200, ''];
}
