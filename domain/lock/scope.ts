/** What an operation has for itself: its zone, or services of it. */
import { z } from 'zod';

/** Services that one turn is about, at most: who holds a zone is read before each change. */
const MOST = 10;

export const scopeSchema = z.object({
  /** Absent for the whole zone. */
  services: z.array(z.string().min(1)).min(1).max(MOST).optional(),
});
export type Scope = z.output<typeof scopeSchema>;

/** What the input of an operation may say of what it works on. */
export interface About {
  readonly zone?: string | undefined;
  readonly service?: string | undefined;
  /** Names of services. */
  readonly changes?: readonly string[] | undefined;
}

/** What an operation on services asks for; its zone where nothing names them, or too many. */
export function scopeOf({ service, changes = [] }: About): Scope {
  const services = service === undefined ? changes : [service];
  return services.length === 0 || services.length > MOST ? {} : { services: services.toSorted() };
}

/** A zone and each of its services exclude each other, and a service itself. */
export const conflict = ({ services: one }: Scope, { services: other }: Scope): boolean =>
  one === undefined || other === undefined || one.some((service) => other.includes(service));
