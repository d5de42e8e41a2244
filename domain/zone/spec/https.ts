import { z } from 'zod';
import { domainName, patternSchema, wholeNumber } from './fields.ts';

const LETS_ENCRYPT_DIRECTORY_URL = 'https://acme-v02.api.letsencrypt.org/directory';

/** The `https` section of the zone file. */
export const httpsSchema = z
  .strictObject({
    contact: patternSchema(/^[^\s@/]+@[^\s@/]+$/, 'an e-mail address, e.g. "ops@example.com"').meta({
      description: 'Contact e-mail address for the ACME account.',
    }),
    domain: domainName.optional().meta({
      description:
        'Public domain of the services, which are served as <name>.<domain>. For a domain other than the zone’s, you must point its DNS records at the borders. Default: the zone’s domain.',
    }),
    directory: z
      .url({ protocol: /^https$/, error: 'an https URL of an ACME directory' })
      .default(LETS_ENCRYPT_DIRECTORY_URL)
      .meta({ description: 'ACME directory URL of the certificate authority. Default: Let’s Encrypt.' }),
    authority: patternSchema(
      /^-----BEGIN CERTIFICATE-----\n/,
      'a PEM certificate, written as a YAML block ("|")',
    )
      .optional()
      .meta({
        description:
          'CA certificate (PEM) for verifying the HTTPS endpoint of a private ACME server. Default: the public CAs.',
      }),
    challenge: z.literal('dns', { error: '"dns", or omit it for HTTP challenges' }).optional().meta({
      description:
        'Set to "dns" to use DNS-01 challenges in Route 53 and get one wildcard certificate. Default: HTTP-01 challenges, answered by the HAProxy routers for each name.',
    }),
    hstsSeconds: wholeNumber(0, 63_072_000).default(2_592_000).meta({
      description:
        'max-age of the Strict-Transport-Security header, in seconds. 0 omits the header. Default: 2592000 (30 days).',
    }),
  })
  .optional()
  .meta({
    description: 'Serves public names over HTTPS, with ACME certificates. Default: HTTP only.',
  });

/** The zone store folder where borders keep public certificates, their keys, and the ACME account key. */
export const httpsCertificatesFolder = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/https/`;
