import { z } from 'zod';
import { domainName, text, wholeNumber } from './fields.ts';

export const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory';

/** `https` of a zone's file. */
export const httpsSchema = z
  .strictObject({
    contact: text(/^[^\s@/]+@[^\s@/]+$/, 'an e-mail address, e.g. "ops@example.com"').meta({
      description: 'Whom the certificate authority writes to.',
    }),
    domain: domainName.optional().meta({
      description:
        "Domain of users: services are <name>.<domain>. The zone's own without it; of another the names are yours to lead to the borders.",
    }),
    directory: z
      .url({ protocol: /^https$/, error: 'an https URL of an ACME directory' })
      .default(LETS_ENCRYPT)
      .meta({ description: "The authority's ACME directory; Let's Encrypt without it." }),
    authority: text(/^-----BEGIN CERTIFICATE-----\n/, 'a certificate, PEM, after "|"')
      .optional()
      .meta({ description: 'By which a private authority’s own HTTPS is verified, PEM.' }),
    challenge: z.literal('dns', { error: '"dns", or nothing' }).optional().meta({
      description:
        'The authority is shown in Route 53 whose the domain is, and gives one certificate for all names in it; without this it asks routers, for each name.',
    }),
    hstsSeconds: wholeNumber(0, 63_072_000).default(2_592_000).meta({
      description:
        'How long browsers remember to come by HTTPS only (Strict-Transport-Security); 0 tells them nothing.',
    }),
  })
  .optional()
  .meta({
    description: 'Serves public names by HTTPS, with certificates by ACME; by HTTP only without it.',
  });

/** Where borders keep keys and certificates of public names in the zone store, and the key of the account that orders them. */
export const httpsFolder = (zone: string, storePrefix = ''): string => `${storePrefix}zones/${zone}/https/`;
