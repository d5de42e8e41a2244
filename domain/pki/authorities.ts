/** The certificate authorities of a zone. Their keys never reach a machine. */
export interface AuthorityProfile<Id extends AuthorityId = AuthorityId> {
  readonly id: Id;
  readonly commonName: string;
  readonly organization: string;
  readonly lifetimeDays: number;
  /** The path of the CA certificate on the machines that need it. */
  readonly path: string;
}

/** The CAs that are in every machine's configuration. */
export const AUTHORITY_IDS = [
  'kubernetes',
  'etcd',
  'front-proxy',
  'discovery',
  /** The CAs of SSH host certificates and SSH user certificates. */
  'ssh-hosts',
  'ssh-people',
] as const;

/**
 * The CA with which services authenticate each other. No component of the zone itself trusts it. Zones of earlier
 * releases lack it, and only nodes that run a service with credentials receive it.
 */
export const SERVICES_AUTHORITY = 'services';
export type AuthorityId = (typeof AUTHORITY_IDS)[number] | typeof SERVICES_AUTHORITY;

/**
 * The key pair that signs service account tokens. It is stored like a CA. Every director gets the same pair, encrypted
 * with that director's own public key, so tokens stay valid when a director is replaced.
 */
export const SERVICE_ACCOUNT_KEY = {
  id: 'service-account',
  /** Id of the director's certificate whose public key encrypts the service account key in transit. */
  sealedFor: 'apiserver',
  path: '/etc/kubernetes/pki/service-account',
  owner: 'kube',
} as const;

/**
 * The id of a machine's SSH host certificate, and the paths of that certificate and the user CA key in OpenSSH format.
 */
export const SSH_HOST_FILES = {
  id: 'ssh-host',
  certificate: '/etc/zonewright/pki/ssh-host-cert.pub',
  people: '/etc/zonewright/pki/ssh-people.pub',
} as const;

const PATHS: Readonly<Record<AuthorityId, string>> = {
  kubernetes: '/etc/kubernetes/pki/ca.crt',
  etcd: '/etc/etcd/pki/ca.crt',
  'front-proxy': '/etc/kubernetes/pki/front-proxy-ca.crt',
  discovery: '/etc/zonewright/pki/discovery-ca.crt',
  'ssh-hosts': '/etc/zonewright/pki/ssh-hosts-ca.crt',
  'ssh-people': '/etc/zonewright/pki/ssh-people-ca.crt',
  services: '/etc/zonewright/pki/services-ca.crt',
};

/** Returns the subject, lifetime and path of a CA. The zone's domain is in the subject, to tell zones' CAs apart. */
export function authorityProfile<Id extends AuthorityId>(id: Id, zoneDomain: string): AuthorityProfile<Id> {
  return { id, commonName: `${id}-ca`, organization: zoneDomain, lifetimeDays: 3650, path: PATHS[id] };
}

/** The profiles of the CAs that are in every machine's configuration. */
export const authorityProfiles = (
  zoneDomain: string,
): readonly AuthorityProfile<(typeof AUTHORITY_IDS)[number]>[] =>
  AUTHORITY_IDS.map((id) => authorityProfile(id, zoneDomain));
