/**
 * The OpenID issuer of service account tokens that IAM trusts: a public S3 bucket with a discovery document and a key
 * set. The zones of one zone store share it, each with its own keys, so a trust policy outlives a zone.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_providers_create_oidc.html
 */
import { sha256Hex } from '../hash.ts';
import { endpointSuffixOf, partitionOf } from './partitions.ts';

export const ISSUER_DISCOVERY_KEY = '.well-known/openid-configuration';
export const ISSUER_KEYS_KEY = 'keys.json';
export const STS_AUDIENCE = 'sts.amazonaws.com';

interface ZoneStore {
  readonly bucket: string;
  readonly region: string;
}

/** The zone store's name is hashed, because it can be too long for a suffix, or have dots, which break TLS. */
export const tokenIssuerBucket = (store: string): string =>
  `zonewright-issuer-${sha256Hex(store).slice(0, 20)}`;

const hostOf = ({ bucket, region }: ZoneStore): string =>
  `${tokenIssuerBucket(bucket)}.s3.${region}.${endpointSuffixOf(region)}`;

export const tokenIssuerUrl = (store: ZoneStore): string => `https://${hostOf(store)}`;

export const tokenIssuerProviderArn = (store: ZoneStore, accountId: string): string =>
  `arn:${partitionOf(store.region)}:iam::${accountId}:oidc-provider/${hostOf(store)}`;

export const issuerDiscoveryDocument = (store: ZoneStore): object => ({
  issuer: tokenIssuerUrl(store),
  jwks_uri: `${tokenIssuerUrl(store)}/${ISSUER_KEYS_KEY}`,
  authorization_endpoint: 'urn:kubernetes:programmatic_authorization',
  response_types_supported: ['id_token'],
  subject_types_supported: ['public'],
  id_token_signing_alg_values_supported: ['RS256'],
  claims_supported: ['aud', 'iat', 'iss', 'sub'],
});

/** The trust policy of a role for one service account. @param account `<namespace>:<name>` */
export const serviceAccountTrustPolicy = (store: ZoneStore, accountId: string, account: string): object => ({
  Version: '2012-10-17',
  Statement: [
    {
      Effect: 'Allow',
      Principal: { Federated: tokenIssuerProviderArn(store, accountId) },
      Action: 'sts:AssumeRoleWithWebIdentity',
      Condition: {
        StringEquals: {
          [`${hostOf(store)}:aud`]: STS_AUDIENCE,
          [`${hostOf(store)}:sub`]: `system:serviceaccount:${account}`,
        },
      },
    },
  ],
});
