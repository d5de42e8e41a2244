/** Service credentials: the certificates with which services authenticate each other, issued per service and node. */
import { z } from 'zod';
import { serviceUser } from '../../discovery/access.ts';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { CertificateProfile } from '../../machines/certificates.ts';
import { SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import { nodeName, type MachineFacts } from '../../pki/facts.ts';
import { patternSchema } from '../../zone/spec/fields.ts';
import { SYSTEMD_UNIT_UID } from '../kubernetes/unit.ts';

const keyUsage = z.enum(['client', 'server', 'both']);

/** A valid `extra_san`, such as `api` or `*.api`. Earlier releases stored any text there and ignored it. */
export const EXTRA_SAN_PATTERN =
  /^(?=.{1,200}$)(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

export const credentialSchema = z.strictObject({
  name: patternSchema(
    /^[a-z0-9]([a-z0-9._-]{0,61}[a-z0-9])?$/,
    'a name for these credentials, usually the name of the service',
  ).meta({
    description:
      "The folder name: containers find the files in /etc/credentials/x509/<name>. Usually the service's name.",
  }),
  enable_client: z
    .boolean()
    .default(true)
    .meta({ description: 'Issue a certificate and key in <name>/client. Default: true.' }),
  client_cert_mode: keyUsage
    .default('client')
    .meta({ description: 'The extended key usage of the certificate in <name>/client. Default: client.' }),
  enable_server: z
    .boolean()
    .default(true)
    .meta({ description: 'Issue a certificate and key in <name>/server. Default: true.' }),
  server_cert_mode: keyUsage
    .default('server')
    .meta({ description: 'The extended key usage of the certificate in <name>/server. Default: server.' }),
  extra_san: z
    .array(z.string().min(1).meta({ pattern: EXTRA_SAN_PATTERN.source }))
    .default([])
    .meta({
      description:
        'Additional DNS names for the server certificate. ".zone.local" is appended to each. Default: none.',
    }),
  coordination: z.literal(true).optional().meta({
    description:
      "Issue a client certificate for the zone's discovery etcd instead of one for mutual TLS between services. The service can use it for locks, leader elections and small data below /coordination/<service>/. Default: false.",
  }),
});
export type Credential = z.output<typeof credentialSchema>;

/** The directory of service credentials on a node. */
export const NODE_CREDENTIALS_DIR = '/var/lib/zonewright/credentials';
/** The path at which service credentials are mounted in containers. */
export const CREDENTIALS_MOUNT_PATH = '/etc/credentials';

const digestOf = (credentials: readonly Credential[]): string =>
  sha256Hex(canonicalJson(credentials)).slice(0, 12);

/**
 * A service's directory on a node. Its name includes a digest, because another version may declare other credentials.
 */
export const credentialsFolder = (service: string, credentials: readonly Credential[]): string =>
  `${NODE_CREDENTIALS_DIR}/${service}/${digestOf(credentials)}`;

/** Returns the subdirectory for one uid. Each uid gets its own copy, as only the owner can read a private key. */
export const credentialsFolderForUid = (folder: string, user: number): string => `${folder}/user-${user}`;

/** The pod annotation that tells the node's agent which certificates to request. */
export const CREDENTIALS_ANNOTATION = 'zonewright.dev/credentials';
export const credentialsAnnotationSchema = z.object({
  service: z.string().regex(SERVICE_NAME),
  credentials: z.array(credentialSchema).min(1),
  /** The uids that the containers run as, or `SYSTEMD_UNIT_UID` for a systemd unit. */
  users: z.array(z.number().int().min(SYSTEMD_UNIT_UID)),
});
export type CredentialsAnnotation = z.output<typeof credentialsAnnotationSchema>;

export interface ServiceCertificateProfile extends CertificateProfile {
  /** The key pair's folder below the mount point: `x509/web/server`. */
  readonly seenAt: string;
  /** The CA file below the mount point. */
  readonly authoritySeenAt: string;
}

type Host = Pick<MachineFacts, 'instanceId' | 'role' | 'privateIp'>;

/** The certificate profiles of a service on one node. The node's agent and the signer both derive them here. */
export const certificateProfilesOfService = (
  host: Host,
  service: string,
  credentials: readonly Credential[],
): readonly ServiceCertificateProfile[] =>
  credentials.flatMap((one) =>
    credentialCertificateKinds(one).map((side): ServiceCertificateProfile => {
      const mode = one.coordination ? 'client' : one[`${side}_cert_mode`];
      const usages = mode === 'both' ? (['client', 'server'] as const) : [mode];
      const isServer = usages.includes('server');
      return {
        id: `${service}.${digestOf(credentials)}.${side}.${one.name}`,
        authority: one.coordination ? 'discovery' : SERVICES_AUTHORITY,
        // The name uses the instance id, because the full host name could exceed X.509's limit of 64 characters.
        commonName: one.coordination ? serviceUser(service).name : `${service}@${host.instanceId}`,
        dnsNames: isServer ? serverNames(host, service, one) : [],
        ipAddresses: isServer ? [host.privateIp, '127.0.0.1'] : [],
        usages,
        lifetimeDays: 365,
        path: `${credentialsFolder(service, credentials)}/pairs/${one.name}/${side}`,
        owner: 'root',
        seenAt: `x509/${one.name}/${side}`,
        authoritySeenAt: one.coordination ? `x509/${one.name}/ca.pem` : 'x509/ca.pem',
      };
    }),
  );

/** Returns which certificates to issue for a credential: `client`, `server` or both. */
export const credentialCertificateKinds = (one: Credential): readonly ('client' | 'server')[] =>
  one.coordination ? ['client'] : (['client', 'server'] as const).filter((side) => one[`enable_${side}`]);

const serverNames = (host: Host, service: string, { extra_san: more }: Credential): string[] => [
  ...new Set([
    // The wildcard covers single instances such as `7.web.zone.local`, which Prometheus scrapes.
    ...[service, `*.${service}`, ...more.filter((name) => EXTRA_SAN_PATTERN.test(name))].map(
      (name) => `${name}.zone.local`,
    ),
    host.instanceId,
    nodeName(host),
    'localhost',
  ]),
];

/** Formats a credential for display, such as `web (client, server)`. */
export const formatServiceCredential = (one: Credential): string =>
  `${one.name} (${one.coordination ? 'coordination' : credentialCertificateKinds(one).join(', ')})`;
