/** What an operation locks: its whole zone, or some of its services. */
import { z } from 'zod';

/** The maximum number of services in one turn. It keeps the lock document small, because every mutation reads it. */
const MAX_SERVICES = 10;

export const scopeSchema = z.object({
  /** Absent for the whole zone. */
  services: z.array(z.string().min(1)).min(1).max(MAX_SERVICES).optional(),
});
export type Scope = z.output<typeof scopeSchema>;

/** The input fields that name an operation's target. */
export interface OperationTarget {
  readonly zone?: string | undefined;
  readonly service?: string | undefined;
  /** Names of services. */
  readonly changes?: readonly string[] | undefined;
}

/** The scope of an operation on services. It is the whole zone if the input names no services, or too many. */
export function lockScopeOf({ service, changes = [] }: OperationTarget): Scope {
  const services = service === undefined ? changes : [service];
  return services.length === 0 || services.length > MAX_SERVICES ? {} : { services: services.toSorted() };
}

/** A zone lock conflicts with every other lock. Service locks conflict if they share a service. */
export const scopesConflict = ({ services: one }: Scope, { services: other }: Scope): boolean =>
  one === undefined || other === undefined || one.some((service) => other.includes(service));
