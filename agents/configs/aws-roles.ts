import { stringify } from 'yaml';
import { tokenIssuerUrl } from '../../domain/aws/token-issuer.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { AWS_ROLES_WEBHOOK, hasAwsRoles } from '../../domain/machines/aws-roles.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineFile } from '../host/files.ts';

const INTERNAL_ISSUER = 'https://kubernetes.default.svc.cluster.local';

/** Every API server accepts both issuers, so the tokens of running pods stay valid while `awsRoles` is turned on or off. */
export function tokenIssuerVariables(config: MachineConfig): Readonly<Record<string, string>> {
  if (config.role !== 'director') return {};
  if (!hasAwsRoles(config))
    return { ZW_TOKEN_ISSUER: INTERNAL_ISSUER, ZW_OTHER_TOKEN_ISSUER: tokenIssuerUrl(config) };
  return {
    ZW_TOKEN_ISSUER: tokenIssuerUrl(config),
    ZW_OTHER_TOKEN_ISSUER: INTERNAL_ISSUER,
    // Go trusts this file besides /etc/ssl/certs. A `caBundle` for the webhook would go stale in a rotation or a restore.
    SSL_CERT_FILE: authorityProfile('kubernetes', config.domain).path,
  };
}

const NAME = 'aws-roles.zonewright.dev';

/** Each API server calls the agent on its own machine, so the webhook depends on no other machine. */
const WEBHOOK = {
  name: NAME,
  clientConfig: { url: `https://${AWS_ROLES_WEBHOOK.host}:${AWS_ROLES_WEBHOOK.port}/` },
  rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE'] }],
  // A director that an update has yet to replace has no agent, and must still admit pods.
  failurePolicy: 'Ignore',
  // Sidecars that later webhooks add get the role too.
  reinvocationPolicy: 'IfNeeded',
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};

/** Every new director applies this file. Without `awsRoles` the list is empty, which removes the webhook. */
export const awsRolesWebhookFile = (config: MachineConfig): MachineFile => ({
  path: '/etc/kubernetes/bootstrap/aws-roles.yaml',
  text: stringify({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'MutatingWebhookConfiguration',
    metadata: { name: NAME },
    ...(hasAwsRoles(config) && { webhooks: [WEBHOOK] }),
  }),
});
