import { z } from 'zod';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { crossFieldErrors } from './validation.ts';
import { EVEN_IF_WRONG, wrongKeys } from '../../input/parse.ts';
import { serviceName } from './attributes.ts';
import { serviceSchema } from './service.ts';

/**
 * `services.yml`: services by name, as somebody gives them; what runs already is never read by this. Parsing what was
 * parsed changes nothing.
 */
export const servicesSchema = z.record(serviceName, serviceSchema).superRefine((services, context) => {
  // Whether services agree can be said only of those that are right by themselves.
  const wrong = wrongKeys(context.issues);
  const right = Object.entries(services).filter(([name]) => !wrong.has(name));
  for (const { path, message } of crossFieldErrors(Object.fromEntries(right)))
    context.addIssue({ code: 'custom', path: [...path], message });
}, EVEN_IF_WRONG);

export type ServicesSpec = z.output<typeof servicesSchema>;

/** Services as the zone store keeps them, under their hash. */
export function servicesText(services: ServicesSpec): { readonly digest: string; readonly text: string } {
  const text = canonicalJson(services);
  return { digest: sha256Hex(text), text };
}
export const servicesKey = (digest: string): string => `services/${digest}.json`;
export type ServicesSpecInput = z.input<typeof servicesSchema>;
