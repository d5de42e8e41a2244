/** The API server's flags and files that depend on the zone file: hardening, and the OpenID provider. */
import { stringify } from 'yaml';
import { rbacGroupForAccessLevel } from '../../domain/access.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { OPENID_PREFIX, type ApiServerSignIn } from '../../domain/machines/api-server.ts';
import { AUDIT_LOG_FOLDER } from '../../domain/machines/audit-log.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';
import type { MachineFile } from '../host/files.ts';
import { AUDIT_POLICY } from './audit-policy.ts';
import { extraApiServerFlags } from '../../domain/machines/component-settings.ts';

const AUTHENTICATION_PATH = '/etc/kubernetes/authentication.yaml';
const AUDIT_POLICY_PATH = '/etc/kubernetes/audit-policy.yaml';
const ADMISSION_PATH = '/etc/kubernetes/admission.yaml';

/** The TLS 1.2 cipher suites with forward secrecy and authenticated encryption. Those of TLS 1.3 all have both. */
export const STRONG_CIPHER_SUITES: readonly string[] = ['ECDSA', 'RSA'].flatMap((key) =>
  ['AES_128_GCM_SHA256', 'AES_256_GCM_SHA384', 'CHACHA20_POLY1305_SHA256'].map(
    (cipher) => `TLS_ECDHE_${key}_WITH_${cipher}`,
  ),
);

const HARDENING_FLAGS: readonly string[] = [
  `--audit-policy-file=${AUDIT_POLICY_PATH}`,
  `--audit-log-path=${AUDIT_LOG_FOLDER}/audit.log`,
  '--audit-log-maxsize=100',
  '--audit-log-maxbackup=10',
  '--audit-log-maxage=30',
  // Adds to the plugins that the unit enables.
  '--enable-admission-plugins=EventRateLimit',
  `--admission-control-config-file=${ADMISSION_PATH}`,
  `--tls-cipher-suites=${STRONG_CIPHER_SUITES.join(',')}`,
  '--service-account-max-token-expiration=24h',
  '--service-account-extend-token-expiration=false',
];

/** The limits leave room for a rollout that starts hundreds of pods at once. */
const ADMISSION_CONFIGURATION = {
  apiVersion: 'apiserver.config.k8s.io/v1',
  kind: 'AdmissionConfiguration',
  plugins: [
    {
      name: 'EventRateLimit',
      configuration: {
        apiVersion: 'eventratelimit.admission.k8s.io/v1alpha1',
        kind: 'Configuration',
        limits: [
          { type: 'Server', qps: 500, burst: 5_000 },
          { type: 'User', qps: 50, burst: 1_000, cacheSize: 4_096 },
        ],
      },
    },
  ],
};

type Cluster = MachineConfig['cluster'];

export const apiServerFlags = ({ hardened, signIn, apiServer }: Cluster): readonly string[] => [
  ...extraApiServerFlags({ apiServer }),
  ...(hardened || signIn ? [`--authentication-config=${AUTHENTICATION_PATH}`] : []),
  ...(hardened ? HARDENING_FLAGS : []),
];

/** The files that those flags name. */
export const apiServerConfigFiles = (cluster: Cluster): readonly MachineFile[] => [
  ...(cluster.hardened || cluster.signIn ? [yamlFile(AUTHENTICATION_PATH, authentication(cluster))] : []),
  ...(cluster.hardened
    ? [yamlFile(AUDIT_POLICY_PATH, AUDIT_POLICY), yamlFile(ADMISSION_PATH, ADMISSION_CONFIGURATION)]
    : []),
];

const yamlFile = (path: string, document: object): MachineFile => ({ path, text: stringify(document) });

/** Load balancers and the machines' API proxies check these paths without a client certificate. */
const HEALTH_CHECKS = ['/healthz', '/livez', '/readyz'].map((path) => ({ path }));

/** https://kubernetes.io/docs/reference/access-authn-authz/authentication/#using-authentication-configuration */
function authentication({ hardened, signIn, versions }: Cluster): object {
  const isStable = minorVersionOf(versions['kubernetes'] ?? '') >= 34;
  return {
    apiVersion: `apiserver.config.k8s.io/${isStable ? 'v1' : 'v1beta1'}`,
    kind: 'AuthenticationConfiguration',
    jwt: signIn === undefined ? [] : [jwtAuthenticator(signIn)],
    ...(hardened && { anonymous: { enabled: true, conditions: HEALTH_CHECKS } }),
  };
}

function jwtAuthenticator(signIn: ApiServerSignIn): object {
  const { issuer, clientId, authority, emailDomains } = signIn;
  const ofListedDomain = {
    expression: `${JSON.stringify(emailDomains)}.exists(domain, user.username.lowerAscii().endsWith('@' + domain))`,
    message: 'the e-mail domain is not listed in "signIn.emailDomains"',
  };
  return {
    issuer: { url: issuer, audiences: [clientId], certificateAuthority: authority },
    claimMappings: {
      // For this claim, the API server also refuses a token whose `email_verified` is false.
      username: { claim: 'email', prefix: OPENID_PREFIX },
      groups: { expression: groupsExpression(signIn) },
    },
    userValidationRules: emailDomains.includes('*') ? [] : [ofListedDomain],
  };
}

/** A CEL expression for the token's groups with the prefix, and the zone's own group for each role that they map to. */
function groupsExpression({ groupsClaim, groups }: ApiServerSignIn): string {
  const claim = `dyn(claims[?${JSON.stringify(groupsClaim)}].orValue([]))`;
  // Some providers send a single group as a string.
  const given = `(type(${claim}) == string ? dyn([${claim}]) : ${claim})`;
  const roles = Object.entries(groups).map(
    ([group, level]) => `(${JSON.stringify(group)} in ${given} ? ['${rbacGroupForAccessLevel(level)}'] : [])`,
  );
  return [`${given}.map(group, '${OPENID_PREFIX}' + string(group))`, ...roles].join(' + ');
}
