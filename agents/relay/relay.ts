/**
 * The zone store relay for non-EC2 hosts. `PUT /<host>/claim` exchanges the one-time join token for the hash of a secret
 * that the host generated. With that secret, the host reads and writes `/<host>/<key>` with the same access that an EC2
 * instance has to its prefix. All requests must come from the address that its script was written for.
 */
import { sha256Hex } from '../../domain/hash.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { servicesCaCertificateStoreKey } from '../../domain/zone/steps/access-steps.ts';
import { externalHostStoreKeys, externalHostInvitationSchema, isExternalHostId } from '../../domain/hosts.ts';
import { RELAYED_STORE_KEYS } from '../host/relayed-store.ts';
import type { MachineStore } from '../host/store.ts';

export interface RelayRequest {
  readonly path: string;
  readonly from: string;
  /** The join token or the host's secret. */
  readonly bearer: string;
  /** The body of a PUT; absent for a GET. */
  readonly body?: string | undefined;
}

type RelayResponse = readonly [status: number, text: string];
type Store = Pick<MachineStore, 'get' | 'put'>;

const WRITABLE_KEYS = /^(phase\.json|log|service-account\.pub|csr\/[\w.@-]+\.pem)$/;
const READABLE_KEYS = /^(certificates|secrets\/[\w.@-]+)\.json$/;

export async function handleRelayRequest(
  store: Store,
  { zone, storePrefix }: Pick<MachineConfig, 'zone' | 'storePrefix'>,
  request: RelayRequest,
): Promise<RelayResponse> {
  const { path, from, bearer, body } = request;
  const [, id = '', key = ''] = /^\/([^/]+)\/(.+)$/.exec(path) ?? [];
  const keys = externalHostStoreKeys(zone, id);
  const text = isExternalHostId(id) ? await store.get(keys.invitation) : undefined;
  if (text === undefined)
    return [
      410,
      `${zone} expects no such host: the join of this non-EC2 host has not begun or has failed, or it was removed`,
    ];
  const invitation = parseStoredJsonText(externalHostInvitationSchema, text, keys.invitation);
  if (from !== invitation.address)
    return [403, `the request came from ${from}, but the join script was issued for a different address`];
  if (key === 'claim') return claim(store, keys.claim, invitation, request);
  if (sha256Hex(bearer) !== (await store.get(keys.claim))) return [403, 'wrong secret for this non-EC2 host'];
  const own = key.startsWith(RELAYED_STORE_KEYS.prefix) ? key.slice(RELAYED_STORE_KEYS.prefix.length) : '';
  if (body !== undefined && WRITABLE_KEYS.test(own))
    return store.put(invitation.prefix + own, body).then(() => [200, '']);
  const isCommon = key === servicesCaCertificateStoreKey({ facts: { storePrefix }, zone });
  if (body !== undefined || !(isCommon || READABLE_KEYS.test(own)))
    return [403, 'non-EC2 hosts may not access this key of the zone store'];
  const found = await store.get(isCommon ? key : invitation.prefix + own);
  return found === undefined ? [404, ''] : [200, found];
}

/** Exchanges a host's join token for its secret's hash. The same host can repeat this, e.g. after a lost response. */
async function claim(
  store: Store,
  key: string,
  { tokenSha256, expiresAt }: { readonly tokenSha256: string; readonly expiresAt: string },
  { bearer, body = '' }: RelayRequest,
): Promise<RelayResponse> {
  if (sha256Hex(bearer) !== tokenSha256) return [403, 'wrong join token for this host'];
  if (!/^[0-9a-f]{64}$/.test(body)) return [400, 'expected the SHA-256 of a secret'];
  const claimed = await store.get(key);
  if (claimed !== undefined)
    return claimed === body ? [200, ''] : [403, 'cannot admit the host: its token has been used'];
  if (Date.now() > Date.parse(expiresAt))
    return [403, `cannot admit the host: its token has expired at ${expiresAt}`];
  // S3 rejects one of two concurrent claims. That caller retries and learns that the token has been used.
  await store.put(key, body, { ifNew: true });
  return [200, ''];
}
