import { stringify } from 'yaml';
import { tokenIssuerUrl } from '../../domain/aws/token-issuer.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import {
  AWS_ANNOTATION_PREFIX,
  AWS_ROLES_WEBHOOK,
  AWS_TOKEN_VOLUME,
  hasAwsRoles,
} from '../../domain/machines/aws-roles.ts';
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
const NEW_PODS = [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE'] }];

/** Each API server calls the agent on its own machine, so the webhook depends on no other machine. */
const WEBHOOK = {
  name: NAME,
  clientConfig: { url: `https://${AWS_ROLES_WEBHOOK.host}:${AWS_ROLES_WEBHOOK.port}/` },
  rules: NEW_PODS,
  // Pods without a role must not depend on the agent. `POLICY` refuses the others.
  failurePolicy: 'Ignore',
  // Sidecars that later webhooks add get the role too.
  reinvocationPolicy: 'IfNeeded',
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};

/**
 * Refuses a pod that needs a role and that the webhook has not patched. Its controller tries again, whereas a pod without
 * its role would stay broken. The API server evaluates this itself, with each service account of the pod's namespace as `params`.
 */
const POLICY = {
  failurePolicy: 'Fail',
  paramKind: { apiVersion: 'v1', kind: 'ServiceAccount' },
  matchConstraints: { resourceRules: NEW_PODS },
  matchConditions: [
    {
      name: 'needs-role',
      expression: `params != null && params.metadata.name == object.spec.?serviceAccountName.orValue('') && params.metadata.?annotations[?'${AWS_ANNOTATION_PREFIX}role-arn'].orValue('') != ''`,
    },
  ],
  validations: [
    {
      expression: `object.spec.?volumes.orValue([]).exists(volume, volume.name == '${AWS_TOKEN_VOLUME}')`,
      message:
        'the pod would lack the AWS role of its service account, because zonewright-aws-roles.service is not responding on this director',
    },
  ],
};

const BINDING = { policyName: NAME, paramRef: { selector: {}, parameterNotFoundAction: 'Allow' } };
/** Kubernetes ignores a binding whose policy does not exist. */
const UNUSED_BINDING = { policyName: `no-${NAME}` };

const admissionObject = (kind: string, fields: object): string =>
  stringify({ apiVersion: 'admissionregistration.k8s.io/v1', kind, metadata: { name: NAME }, ...fields });

/** Every new director applies this file, which cannot delete objects. Without `awsRoles` it turns the webhook and the policy off. */
export function awsRolesWebhookFile(config: MachineConfig): MachineFile {
  const isOn = hasAwsRoles(config);
  const objects = [
    admissionObject('MutatingWebhookConfiguration', isOn ? { webhooks: [WEBHOOK] } : {}),
    ...(isOn ? [admissionObject('ValidatingAdmissionPolicy', { spec: POLICY })] : []),
    admissionObject('ValidatingAdmissionPolicyBinding', {
      spec: { ...(isOn ? BINDING : UNUSED_BINDING), validationActions: ['Deny'] },
    }),
  ];
  return { path: '/etc/kubernetes/bootstrap/aws-roles.yaml', text: objects.join('---\n') };
}
