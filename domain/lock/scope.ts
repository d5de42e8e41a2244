/** What an operation locks: its whole zone, services, or the joining of worker nodes. */
import { z } from 'zod';

/**
 * The maximum number of services in one service lock. It keeps the lock document small, because every mutation reads
 * it.
 */
const MAX_SERVICES = 10;

export const lockScopeSchema = z.object({
  /** The names of the services to lock. */
  services: z.array(z.string().min(1)).min(1).max(MAX_SERVICES).optional(),
  /** What is locked if `services` is absent (default: the whole zone). */
  part: z.enum(['services', 'joins']).optional(),
});
export type LockScope = z.output<typeof lockScopeSchema>;

/** The input fields that name an operation's target. */
export interface LockScopeInput {
  readonly zone?: string | undefined;
  readonly role?: string | undefined;
  readonly service?: string | undefined;
  /** The names of the services that the operation changes. */
  readonly changes?: readonly string[] | undefined;
  readonly applications?: readonly string[] | undefined;
}

/** A join of worker nodes writes the zone manifest, and a roll only the state of services, so they can run together. */
export const WORKER_JOIN_SCOPE: LockScope = { part: 'joins' };

/** True for the input of a join that grows a pool. */
export const isScaleUp = (input: object): boolean => 'scaleUp' in input && input.scaleUp !== undefined;

/** Returns what a service operation must lock: its services, or all services if its input names none or too many. */
export function lockScopeOf({ service, changes = [], applications = [] }: LockScopeInput): LockScope {
  const services = [
    ...(service === undefined ? changes : [service]),
    ...applications.map((name) => `application ${name}`),
  ];
  return services.length === 0 || services.length > MAX_SERVICES
    ? { part: 'services' }
    : { services: services.toSorted() };
}

export const lockedPartOf = ({ services, part }: LockScope): 'zone' | 'services' | 'joins' =>
  services === undefined ? (part ?? 'zone') : 'services';

/** A zone lock conflicts with every lock, and a join with another join. Service locks conflict if they share a service. */
export function scopesConflict(one: LockScope, other: LockScope): boolean {
  const parts = [one, other].map(lockedPartOf);
  if (parts[0] !== parts[1]) return parts.includes('zone');
  return one.services?.some((service) => other.services?.includes(service) ?? true) ?? true;
}
