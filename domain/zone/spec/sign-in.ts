import { z } from 'zod';
import { domainName, text } from './fields.ts';

const ISSUER = /^https:\/\/[A-Za-z0-9.-]+(:\d{1,5})?(\/[\w./~-]*)?$/;
const EVERYBODY = '*';

/** `signIn` of a zone's file. */
export const signInSchema = z
  .strictObject({
    issuer: text(ISSUER, 'the URL of an OpenID provider, e.g. "https://id.example.com/realms/staff"').meta({
      description: 'OpenID provider that says who somebody is.',
    }),
    clientId: text(/^[\x21-\x7e]{1,256}$/, 'the id that the provider gave to the client of the zone').meta({
      description:
        'By which the provider knows the zone. The secret beside it: "zonewright secret set <zone>-sign-in".',
    }),
    emailDomains: z
      .array(z.union([z.literal(EVERYBODY), domainName], { error: 'a domain, e.g. "example.com", or "*"' }))
      .min(1, { error: 'at least one domain; "*" for everybody whom the provider knows' })
      .meta({
        description:
          'Whose addresses end with one of these may come in; "*" is everybody whom the provider knows.',
      }),
    authority: text(/^-----BEGIN CERTIFICATE-----\n/, 'a certificate, PEM, after "|"')
      .optional()
      .meta({ description: 'By which a private provider’s own HTTPS is verified, PEM.' }),
  })
  .optional()
  .meta({
    description: 'By whom people are known, for services with "enable_sso_proxy"; nobody without it.',
  });

/** The secret of the zone's client, as people set it. */
export const signInSecret = (zone: string): string => `${zone}-sign-in`;
/** By which clients of services may be registered there, where the provider wants that. */
export const registrationSecret = (zone: string): string => `${zone}-registration`;
