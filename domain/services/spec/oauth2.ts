/** OAuth 2.0 clients of services. They are registered with the zone's OpenID provider and mounted as secrets. */
import { z } from 'zod';
import { patternSchema } from '../../zone/spec/fields.ts';
import { formatSecretMount, secretVersion, type Secret } from './secrets.ts';

const GRANTS = ['authorization_code', 'client_credentials', 'refresh_token'] as const;

export const oauth2Client = z.strictObject({
  name: patternSchema(
    /^[a-z0-9]([a-z0-9-]{0,39}[a-z0-9])?$/,
    'lower-case letters, digits and dashes, at most 41, e.g. "shop"',
  ).meta({
    description:
      'The name of the OAuth 2.0 client. Containers read /run/secrets/<name>.client-id and /run/secrets/<name>.client-secret.',
  }),
  redirect_uris: z
    .array(z.url({ protocol: /^https?$/, error: 'a URL, e.g. "https://shop.example.com/callback"' }))
    .default([])
    .meta({ description: 'The URLs to which the provider may redirect users after sign-in. Default: none.' }),
  grant_types: z.array(z.enum(GRANTS)).min(1).optional().meta({
    description:
      'The OAuth 2.0 grant types. Default: authorization_code if there are redirect_uris, otherwise client_credentials.',
  }),
  scope: patternSchema(/^[\x21-\x7e]+( [\x21-\x7e]+)*$/, 'scopes separated by single spaces')
    .optional()
    .meta({ description: "The scopes to register, separated by spaces. Default: the provider's." }),
  version: secretVersion.optional().meta({
    description:
      'Identifies the registration of this client with the OpenID provider. zonewright sets it when it plans a deployment, so leave it out.',
  }),
});
export type OAuth2Client = z.output<typeof oauth2Client>;

/** The two secret files of a client: its id and its secret. */
export const clientSecrets = ({ name, version }: OAuth2Client): Secret[] =>
  ['client-id', 'client-secret'].map((what) => ({
    name: `${name}.${what}`,
    mode: '0400',
    ...(version === undefined ? {} : { version }),
  }));

interface SecretSources {
  readonly secrets?: readonly Secret[] | undefined;
  readonly oauth2_clients?: readonly OAuth2Client[] | undefined;
}

/** All secret files that a service's containers get, including those of its OAuth 2.0 clients. */
export const serviceAndOAuth2Secrets = ({
  secrets = [],
  oauth2_clients: clients = [],
}: SecretSources): Secret[] => [...secrets, ...clients.flatMap(clientSecrets)];

/** The client metadata for dynamic registration: https://www.rfc-editor.org/rfc/rfc7591#section-2 */
export function oauth2ClientMetadata(zone: string, service: string, client: OAuth2Client) {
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

/** The prefix of client registrations in the zone store, next to the secrets that users set. */
export const OAUTH2_REGISTRATIONS_PREFIX = 'secrets/clients/';
export const oauth2RegistrationKey = (zone: string, service: string, version = ''): string =>
  `${OAUTH2_REGISTRATIONS_PREFIX}${zone}/${service}/${version}.json`;

/** A client registration. It is stored encrypted and bound to its object key. */
export const registrationSchema = z.object({
  clientId: z.string(),
  clientSecret: z.string(),
  /** The URL for deleting the client at the provider, if it supports that: https://www.rfc-editor.org/rfc/rfc7592 */
  uri: z.url().optional(),
  token: z.string().optional(),
  /** The CA that verifies the provider's HTTPS certificate. */
  authority: z.string().optional(),
});
export type OAuth2Registration = z.output<typeof registrationSchema>;

/** Plan lines that list a service's secrets and clients, with their paths in the container. */
export const formatSecretsForPlan = ({
  secrets = [],
  oauth2_clients: clients = [],
}: SecretSources): string[] => [
  ...secrets.map((one) => `secret     ${formatSecretMount(one)}`),
  ...clients.map(
    ({ name, version }) =>
      `client     ${name}, registration ${version}, in /run/secrets/${name}.client-id and ${name}.client-secret`,
  ),
];
