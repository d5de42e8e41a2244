import { z } from 'zod';
import { ACCESS_LEVELS } from '../../access.ts';
import type { ApiServerSignIn } from '../../machines/api-server.ts';
import { domainName, patternSchema } from './fields.ts';

const ISSUER = /^https:\/\/[A-Za-z0-9.-]+(:\d{1,5})?(\/[\w./~-]*)?$/;
const ANY_DOMAIN = '*';

const clientId = patternSchema(
  /^[\x21-\x7e]{1,256}$/,
  'the OAuth client id that the OpenID provider issued for the zone',
);

const apiServer = z
  .strictObject({
    clientId: clientId.optional().meta({
      description: 'OAuth client id that ID tokens must have as their audience. Default: "signIn.clientId".',
    }),
    groupsClaim: patternSchema(/^[\x21-\x7e]{1,256}$/, 'the name of a claim, e.g. "groups"')
      .optional()
      .meta({ description: 'The claim of an ID token that lists the user’s groups. Default: "groups".' }),
    groups: z
      .record(
        patternSchema(/^\P{C}{1,256}$/u, 'the name of a group at the OpenID provider'),
        z.enum(ACCESS_LEVELS, { error: '"cluster-admin", "edit" or "view"' }),
      )
      .refine((groups) => Object.keys(groups).length <= 20, { error: 'at most 20 groups' })
      .optional()
      .meta({
        description:
          'The role that the members of each of the provider’s groups get, e.g. "platform: cluster-admin". Default: none; users then have only what RBAC bindings give them.',
      }),
  })
  .optional()
  .meta({
    description:
      'Makes the API server accept the provider’s ID tokens. Users are named "oidc:<e-mail address>", and groups "oidc:<group>". Default: off.',
  });

/** The `signIn` section of the zone file. */
export const signInSchema = z
  .strictObject({
    issuer: patternSchema(
      ISSUER,
      'the URL of an OpenID provider, e.g. "https://id.example.com/realms/staff"',
    ).meta({
      description: 'Issuer URL of the OpenID Connect provider.',
    }),
    clientId: clientId.meta({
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
    apiServer,
  })
  .optional()
  .meta({
    description:
      'Single sign-on for services with "enable_sso_proxy" and, with "apiServer", for Kubernetes. Requires "https". Default: off.',
  });

type SignIn = NonNullable<z.output<typeof signInSchema>>;

/** The settings for the borders, which have no part in the API server's sign-in. */
export function routerSignIn(signIn: SignIn | undefined): Omit<SignIn, 'apiServer'> | undefined {
  if (signIn === undefined) return undefined;
  const { apiServer: _, ...forRouter } = signIn;
  return forRouter;
}

/** The settings for the directors. Empty unless the API server accepts the provider. */
export function apiServerSignInSetting(signIn: SignIn | undefined): { readonly signIn?: ApiServerSignIn } {
  if (signIn?.apiServer === undefined) return {};
  const { apiServer: own, ...provider } = signIn;
  const { clientId: audience = provider.clientId, groupsClaim = 'groups', groups = {} } = own;
  return { signIn: { ...provider, clientId: audience, groupsClaim, groups } };
}

/** Name of the secret that holds the zone's OAuth client secret. */
export const signInSecretName = (zone: string): string => `${zone}-sign-in`;
/**
 * Name of the secret with the token for registering OAuth clients for services, if the OpenID provider requires one.
 */
export const oauthRegistrationSecretName = (zone: string): string => `${zone}-registration`;
