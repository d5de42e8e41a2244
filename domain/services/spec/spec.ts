import { z } from 'zod';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { crossFieldErrors } from './validation.ts';
import { REFINE_EVEN_IF_INVALID, invalidKeys } from '../../input/parse.ts';
import { serviceName } from './attributes.ts';
import { serviceSchema } from './service.ts';

/**
 * `services.yml`: services by name. This validates user input only, never stored records. Parsing its output again
 * changes nothing.
 */
export const servicesSchema = z.record(serviceName, serviceSchema).superRefine((services, context) => {
  // Cross-field rules apply only to the services whose fields are valid.
  const invalid = invalidKeys(context.issues);
  const valid = Object.entries(services).filter(([name]) => !invalid.has(name));
  for (const { path, message } of crossFieldErrors(Object.fromEntries(valid)))
    context.addIssue({ code: 'custom', path: [...path], message });
}, REFINE_EVEN_IF_INVALID);

export type ServicesSpec = z.output<typeof servicesSchema>;

/** Serializes services for the zone store, where they are stored under their hash. */
export function serializeServicesSpec(services: ServicesSpec): {
  readonly digest: string;
  readonly text: string;
} {
  const text = canonicalJson(services);
  return { digest: sha256Hex(text), text };
}
export const servicesKey = (digest: string): string => `services/${digest}.json`;
export type ServicesSpecInput = z.input<typeof servicesSchema>;
