import { z } from 'zod';
import { domainName, patternSchema } from './fields.ts';

const ISSUER = /^https:\/\/[A-Za-z0-9.-]+(:\d{1,5})?(\/[\w./~-]*)?$/;
const ANY_DOMAIN = '*';

/** The `signIn` section of the zone file. */
export const signInSchema = z
  .strictObject({
    issuer: patternSchema(
      ISSUER,
      'the URL of an OpenID provider, e.g. "https://id.example.com/realms/staff"',
    ).meta({
      description: 'Issuer URL of the OpenID Connect provider.',
    }),
    clientId: patternSchema(
      /^[\x21-\x7e]{1,256}$/,
      'the OAuth client id that the OpenID provider issued for the zone',
    ).meta({
      description:
        'OAuth client id of the zone. Set the client secret with "zonewright secret set <zone>-sign-in".',
    }),
    emailDomains: z
      .array(z.union([z.literal(ANY_DOMAIN), domainName], { error: 'a domain, e.g. "example.com", or "*"' }))
      .min(1, { error: 'at least one domain, or "*" for every user of the provider' })
      .meta({
        description: 'E-mail domains of the users who may sign in. "*" allows every user of the provider.',
      }),
    authority: patternSchema(
      /^-----BEGIN CERTIFICATE-----\n/,
      'a PEM certificate, written as a YAML block ("|")',
    )
      .optional()
      .meta({
        description:
          'CA certificate (PEM) for verifying the HTTPS endpoint of a private provider. Default: the public CAs.',
      }),
  })
  .optional()
  .meta({
    description: 'Single sign-on for services with "enable_sso_proxy". Requires "https". Default: off.',
  });

/** Name of the secret that holds the zone's OAuth client secret. */
export const signInSecretName = (zone: string): string => `${zone}-sign-in`;
/**
 * Name of the secret with the token for registering OAuth clients for services, if the OpenID provider requires one.
 */
export const oauthRegistrationSecretName = (zone: string): string => `${zone}-registration`;
