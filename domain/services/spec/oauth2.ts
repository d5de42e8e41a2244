/** OAuth 2.0 clients of services: registered at the provider of the zone, and given to containers as secrets. */
import { z } from 'zod';
import { text } from '../../zone/spec/fields.ts';
import { secretText, secretVersion, type Secret } from './secrets.ts';

const GRANTS = ['authorization_code', 'client_credentials', 'refresh_token'] as const;

export const oauth2Client = z.strictObject({
  name: text(
    /^[a-z0-9]([a-z0-9-]{0,39}[a-z0-9])?$/,
    'lower-case letters, digits and dashes, at most 41, e.g. "shop"',
  ).meta({ description: 'Containers find /run/secrets/<name>.client-id and <name>.client-secret.' }),
  redirect_uris: z
    .array(z.url({ protocol: /^https?$/, error: 'a URL, e.g. "https://shop.example.com/callback"' }))
    .default([])
    .meta({ description: 'Where the provider may send people back to.' }),
  grant_types: z.array(z.enum(GRANTS)).min(1).optional().meta({
    description: 'authorization_code without it where there are redirect_uris, else client_credentials.',
  }),
  scope: text(/^[\x21-\x7e]+( [\x21-\x7e]+)*$/, 'scopes with a blank between them').optional(),
  version: secretVersion.optional().meta({ description: 'Which registration. Plans say it.' }),
});
export type OAuth2Client = z.output<typeof oauth2Client>;

/** As secrets, two files for each: who it is, and by what it proves that. */
export const clientSecrets = ({ name, version }: OAuth2Client): Secret[] =>
  ['client-id', 'client-secret'].map((what) => ({
    name: `${name}.${what}`,
    mode: '0400',
    ...(version === undefined ? {} : { version }),
  }));

interface Having {
  readonly secrets?: readonly Secret[] | undefined;
  readonly oauth2_clients?: readonly OAuth2Client[] | undefined;
}

/** All that containers of a service find as secrets. */
export const allSecrets = ({ secrets = [], oauth2_clients: clients = [] }: Having): Secret[] => [
  ...secrets,
  ...clients.flatMap(clientSecrets),
];

/** What a provider is told: https://www.rfc-editor.org/rfc/rfc7591#section-2 */
export function metadataOf(zone: string, service: string, client: OAuth2Client) {
  const { name, redirect_uris, scope } = client;
  const own = redirect_uris.length > 0 ? 'authorization_code' : 'client_credentials';
  const { grant_types = [own] } = client;
  return {
    client_name: `${name} of ${service} in ${zone}`,
    redirect_uris,
    grant_types,
    response_types: grant_types.includes('authorization_code') ? ['code'] : [],
    token_endpoint_auth_method: 'client_secret_basic',
    ...(scope === undefined ? {} : { scope }),
  };
}

/** Registrations in the zone store, beside the secrets that people set. */
export const REGISTRATIONS = 'secrets/clients/';
export const registrationKey = (zone: string, service: string, version = ''): string =>
  `${REGISTRATIONS}${zone}/${service}/${version}.json`;

/** What is known of one, sealed for the very object that has it. */
export const registrationSchema = z.object({
  clientId: z.string(),
  clientSecret: z.string(),
  /** Where and by what it can be removed, if it can: https://www.rfc-editor.org/rfc/rfc7592 */
  uri: z.url().optional(),
  token: z.string().optional(),
  /** By which the provider's own HTTPS is verified. */
  authority: z.string().optional(),
});
export type Registration = z.output<typeof registrationSchema>;

/** What a plan says of them: which there are, and where containers see each. */
export const secretLines = ({ secrets = [], oauth2_clients: clients = [] }: Having): string[] => [
  ...secrets.map((one) => `secret     ${secretText(one)}`),
  ...clients.map(
    ({ name, version }) =>
      `client     ${name}, registration ${version}, in /run/secrets/${name}.client-id and ${name}.client-secret`,
  ),
];
