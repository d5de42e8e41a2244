/**
 * A keyset is the content of `zones/<zone>/pki/<name>/key.sealed`: the active key of a CA, and the other keys that a
 * rotation has added. It is one document, so each phase of a rotation is one conditional write.
 */
import { z } from 'zod';

/** `next` and `previous` keys are trusted but unused. A `retired` encryption key is kept only for older backups. */
const OTHER_STATES = ['next', 'previous', 'retired'] as const;
export type KeyState = 'active' | (typeof OTHER_STATES)[number];

/** @param sealed the schema of an encrypted private key */
export function keysetSchemaOf<S extends z.ZodType>(sealed: S) {
  const member = z.strictObject({
    certificate: z.string(),
    key: sealed,
    /** For an encryption key that a rotation created: the name that etcd stores in front of each value. */
    name: z.string().optional(),
  });
  return member.extend({ others: z.array(member.extend({ state: z.enum(OTHER_STATES) })).optional() });
}

/** A keyset for readers that do not decrypt it. */
export const publicKeysetSchema = keysetSchemaOf(z.unknown());

export interface KeysetMember<K> {
  readonly certificate: string;
  readonly key: K;
  readonly name?: string | undefined;
}

export interface Keyset<K> extends KeysetMember<K> {
  readonly others?:
    readonly (KeysetMember<K> & { readonly state: Exclude<KeyState, 'active'> })[] | undefined;
}

/** All keys, the active one first. */
export const membersOf = <K>({
  others = [],
  ...active
}: Keyset<K>): (KeysetMember<K> & { readonly state: KeyState })[] => [
  { ...active, state: 'active' },
  ...others,
];

/** The certificates of the trusted keys. The active one is first, which tells machines what must sign their own. */
export const trustedCertificates = (keyset: Keyset<unknown>): string[] =>
  membersOf(keyset).flatMap(({ certificate, state }) => (state === 'retired' ? [] : [certificate]));

/** Whether the phase `trust` has yet to add a key. */
export const needsNextKey = (keyset: Keyset<unknown>): boolean => trustedCertificates(keyset).length === 1;

export const withNextKey = <K>(keyset: Keyset<K>, next: KeysetMember<K>): Keyset<K> => ({
  ...keyset,
  others: [{ ...next, state: 'next' }, ...(keyset.others ?? [])],
});

/** Makes the next key the active one. Changes nothing if there is none. */
export function withNextKeyActive<K>(keyset: Keyset<K>): Keyset<K> {
  const { others = [], ...active } = keyset;
  const next = others.find(({ state }) => state === 'next');
  if (next === undefined) return keyset;
  const { state: _next, ...promoted } = next;
  return { ...promoted, others: [{ ...active, state: 'previous' }, ...others.filter((one) => one !== next)] };
}

/** Stops trusting the previous key. @param retire keeps the key in the keyset instead of deleting it */
export function withoutPreviousKey<K>({ others = [], ...active }: Keyset<K>, retire: boolean): Keyset<K> {
  const left = others.flatMap((one) => {
    if (one.state !== 'previous') return [one];
    return retire ? [{ ...one, state: 'retired' as const }] : [];
  });
  // Without `others`, the document is again one that release 0.2.0 can read.
  return left.length === 0 ? active : { ...active, others: left };
}

/** Splits concatenated PEM certificates. */
export const certificatesOfBundle = (bundle: string): string[] =>
  bundle.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
