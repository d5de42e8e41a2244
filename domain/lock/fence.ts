import { z } from 'zod';

/** One of those who work on different services under one lease of their zone. */
export const turnSchema = z.object({
  /** Rises within a lease with each turn that is given, and with each that ends. */
  number: z.number().int().min(1),
  /** Whose turn it is; its children have it, too. */
  operation: z.string().min(1),
});
export type Turn = z.output<typeof turnSchema>;

/** Which lease is open on a zone, as its store says it. */
export const leaseSchema = z.object({
  zone: z.string().min(1),
  /** Rises when who holds the zone has to be written down anew, as by the adoption of a zone. */
  epoch: z.number().int().min(1),
  /** Rises with each lease that is given, and with each that ends. */
  number: z.number().int().min(0),
  /** Whose lease it is; empty while none is open. */
  operation: z.string(),
});

/** What a lease is known by: who carries another one changes nothing in the zone any more. */
export type Fence = z.output<typeof leaseSchema> & {
  /** Absent where the whole zone is held. */
  readonly turn?: Turn | undefined;
};

/**
 * By what right something is changed: the fence of a lease on a zone, or the id of an operation that conflicts with
 * nobody on one (bakes, backups). Whatever changes something demands one, so that nobody can forget it.
 */
export type Lease = Fence | { readonly none: string };

/** Where the fence lies, in one document with all that is known of its lease: neither can be of another time. */
export const fenceKey = (zone: string): string => `zones/${zone}/fence.json`;

/**
 * The zone under whose lease alone an object of the zone store may be changed, if there is one: backups are made and kept
 * by operations that hold none.
 */
export const zoneOfKey = (key: string): string | undefined =>
  /(?:^|\/)zones\/([^/]+)\/(?!backups\/)/.exec(key)?.[1];

/** Objects of a zone that operations on its services write, each for its own service alone. */
export const isOfServices = (key: string): boolean =>
  /(?:^|\/)zones\/[^/]+\/(?:services\.json$|revisions\/)/.test(key);

/** True when both are of the same lease: a number alone comes again where a store was restored. */
export const isSame = (one: Fence, other: Fence): boolean =>
  one.epoch === other.epoch && agree(one, other) && agree(one.turn, other.turn);

const agree = (one: Turn | undefined, other: Turn | undefined): boolean =>
  one?.number === other?.number && one?.operation === other?.operation;
