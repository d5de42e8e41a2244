/** What an operation locks: its whole zone, or some of its services. */
import { z } from 'zod';

/**
 * The maximum number of services in one service lock. It keeps the lock document small, because every mutation reads
 * it.
 */
const MAX_SERVICES = 10;

export const lockScopeSchema = z.object({
  /** The names of the services to lock. Absent if the whole zone is locked. */
  services: z.array(z.string().min(1)).min(1).max(MAX_SERVICES).optional(),
});
export type LockScope = z.output<typeof lockScopeSchema>;

/** The input fields that name an operation's target. */
export interface LockScopeInput {
  readonly zone?: string | undefined;
  readonly service?: string | undefined;
  /** The names of the services that the operation changes. */
  readonly changes?: readonly string[] | undefined;
  readonly applications?: readonly string[] | undefined;
}

/** Returns what a service operation must lock: its services, or the whole zone if its input names none or too many. */
export function lockScopeOf({ service, changes = [], applications = [] }: LockScopeInput): LockScope {
  const services = [
    ...(service === undefined ? changes : [service]),
    ...applications.map((name) => `application ${name}`),
  ];
  return services.length === 0 || services.length > MAX_SERVICES ? {} : { services: services.toSorted() };
}

/**
 * Whether two locks conflict. A zone lock conflicts with every lock; service locks conflict if they share a service.
 */
export const scopesConflict = ({ services: one }: LockScope, { services: other }: LockScope): boolean =>
  one === undefined || other === undefined || one.some((service) => other.includes(service));
