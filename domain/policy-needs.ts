/** What hosts need beside what the kinds of resources declare. */
import { PULLING } from './ecr.ts';
import type { PolicyHost } from './policy-hosts.ts';

/** Folders of the zone store that a host works in. */
export const FOLDERS: Readonly<Record<PolicyHost, readonly string[]>> = {
  aws: ['*'],
  pki: ['zones/*', 'machines/*', 'secrets/*'],
  keeper: ['zones/*/fence.json'],
  'zone-proxy': ['zones/*/pki/kubernetes/certificate.pem'],
  zone: ['*'],
};

/** Those that it only reads. */
export const READS: Readonly<Partial<Record<PolicyHost, readonly string[]>>> = { keeper: ['operations/*'] };

/** Beside what kinds declare: what acts and looks of the host call. */
export const ALSO: Readonly<Record<PolicyHost, readonly string[]>> = {
  aws: [
    's3:ListBucket',
    's3:GetObjectVersion',
    'iam:UntagRole',
    'iam:UntagInstanceProfile',
    'elasticloadbalancing:RemoveTags',
  ],
  pki: ['s3:ListBucket'],
  keeper: ['s3:GetObject', 's3:PutObject', 's3:DeleteObjectVersion', 's3:ListBucket'],
  'zone-proxy': ['s3:GetObject', 's3:ListBucket'],
  zone: [
    ...['s3:GetObject', 's3:GetObjectVersion', 's3:PutObject', 's3:AbortMultipartUpload', ...PULLING],
    // For certificates by DNS.
    ...['route53:ListHostedZonesByName', 'route53:ListResourceRecordSets', 'route53:GetChange'],
    'route53:ChangeResourceRecordSets',
  ],
};
